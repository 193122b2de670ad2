\* SPDX-License-Identifier: Apache-2.0
\* Copyright the Promtact authors
-------------------------------- MODULE Raft --------------------------------
(* The safety rules of raft/core. docs/SPEC.md explains the abstractions.

   An action reads the state of one node and the messages sent so far. A node
   sends every message as soon as the protocol allows it, and receiving does
   not remove a message. So each message may arrive never, late, out of order
   or many times. Timeouts can fire at any moment.                          *)
EXTENDS Naturals, Sequences, FiniteSets

CONSTANTS
    Nodes,      \* positive integers
    MaxTerm,
    SlowDisks   \* nodes that write asynchronously; the others sync in the same step

VARIABLES
    options,    \* never changes: [preVote, config], the first configuration
    node,       \* node[n]: volatile state
    disk,       \* disk[n]: the durable image, followed by the images of writes in flight
    net,        \* every message sent so far, by type
    reads,      \* ReadIndex rounds, in the order they started
    elected,    \* history: elected[t] is the set of nodes that won term t
    committed   \* history: the longest prefix that any leader has committed

vars == <<options, node, disk, net, reads, elected, committed>>

None == 0
NoMark == <<0, 0>>
Terms == 1..MaxTerm
Min(a, b) == IF a < b THEN a ELSE b
Max(a, b) == IF a < b THEN b ELSE a

-----------------------------------------------------------------------------
(* Logs. An entry is [term, value] or [term, config]; a no-op has the value
   None. The first `snap` entries stand for the contents of the snapshot.   *)

TermAt(log, i) == IF i = 0 THEN 0 ELSE log[i].term
Matches(log, i, t) == i <= Len(log) /\ TermAt(log, i) = t
Last(log) == <<TermAt(log, Len(log)), Len(log)>>
Agree(a, b, i) == i <= Len(a) /\ i <= Len(b) /\ SubSeq(a, 1, i) = SubSeq(b, 1, i)

\* Compares two results of Last: the term first, then the index.
NotBehind(a, b) == IF a[1] = b[1] THEN a[2] >= b[2] ELSE a[1] > b[1]

\* How many of the first i entries survive a crash, whichever writes complete.
RECURSIVE Stable(_, _, _)
Stable(log, images, i) ==
    IF \A k \in DOMAIN images : Agree(log, images[k].log, i) THEN i
    ELSE Stable(log, images, i - 1)

-----------------------------------------------------------------------------
(* Configurations: [voters, outgoing, learners]. A configuration is joint if
   `outgoing` is not empty, and takes effect as soon as it is in the log.   *)

RECURSIVE ConfigAt(_, _)
ConfigAt(log, i) ==
    IF i = 0 THEN options.config
    ELSE IF "config" \in DOMAIN log[i] THEN log[i].config ELSE ConfigAt(log, i - 1)
Config(log) == ConfigAt(log, Len(log))
Voters(c) == c.voters \cup c.outgoing

Majority(S, of) == 2 * Cardinality(S \cap of) > Cardinality(of)
VoterSetsOf(c) == IF c.outgoing = {} THEN {c.voters} ELSE {c.voters, c.outgoing}

LegalChange(old, new) ==
    /\ new.voters # {} /\ new.voters \cap new.learners = {}
    /\ IF old.outgoing # {} THEN new = [old EXCEPT !.outgoing = {}]
       ELSE IF new.outgoing # {} THEN new.outgoing = old.voters
       ELSE Cardinality((old.voters \ new.voters) \cup (new.voters \ old.voters)) <= 1

-----------------------------------------------------------------------------
(* Rules on a node's state s. Each file in mutants/ replaces one of them.   *)

Deciding(c) == VoterSetsOf(c)
Quorum(S, c) == \A voters \in Deciding(c) : Majority(S, voters)
MayVoteFor(candidate, s) == s.vote \in {None, candidate}
LogOk(last, s) == NotBehind(last, Last(s.log))
MayCount(s, i) == s.log[i].term = s.term
Acknowledged(s, images) == Stable(s.log, images, s.match)
CommittedInTerm(s) == TermAt(s.log, s.commit) = s.term
MayRead(s) == CommittedInTerm(s)

\* The log is at least as up to date as any that a node can have had in term `loss`.
Covers(s, loss) ==
    \/ loss = 0 \/ Last(s.log)[1] > loss
    \/ s.led = loss /\ Matches(s.log, Len(net.append[loss]), loss)

\* The loss that goes with a vote. If nothing after the mark was lost, a candidate that reaches
\* the mark would have had this vote anyway.
LossAgainst(last, s) == IF s.bounded /\ NotBehind(last, s.mark) THEN 0 ELSE s.loss
Blind(last, s) == ~NotBehind(last, s.mark)

Repaired(s) == NotBehind(Last(s.log), <<s.loss, s.repairTo>>)

-----------------------------------------------------------------------------
(* Storage, and the messages that wait for it.                              *)

\* If `loss` is not 0, the log may lack entries that were acknowledged up to that term.
\* It has been synced up to `mark`, a result of Last. If `bounded`, it lacks nothing after that.
Image(s) == [term |-> s.term, vote |-> s.vote, log |-> s.log, snap |-> s.snap,
             loss |-> s.loss, mark |-> s.mark, bounded |-> s.bounded]

Started(image, commit) ==
    [term |-> image.term, vote |-> image.vote, log |-> image.log, snap |-> image.snap,
     loss |-> image.loss, mark |-> image.mark, bounded |-> image.bounded,
     role |-> "follower", commit |-> commit,
     match |-> 0,      \* the log equals that of this term's leader up to here
     requests |-> {},  \* vote requests and votes, held back until the vote is durable
     grants |-> {},
     led |-> 0,        \* the last term that this incarnation led
     \* The leader's last index, asked for after the restart. This is the lowest possible answer.
     repairTo |-> IF image.loss = 0 THEN 0 ELSE Len(net.append[image.loss])]

\* Sets n's state and disk, and sends the votes and acknowledgements that the disk now covers.
Release(n, s, images, sent) ==
    LET durable == s.term > 0 /\ images[1].term = s.term
        acked == [sent EXCEPT
                    !.term = Max(@, s.term),
                    !.ack[s.term][n] = IF s.match > @ THEN Max(@, Acknowledged(s, images)) ELSE @]
    IN /\ disk' = [disk EXCEPT ![n] = images]
       /\ IF s.grants # {} /\ durable /\ images[1].vote = s.vote
          THEN /\ node' = [node EXCEPT ![n] = [s EXCEPT !.requests = {}, !.grants = {}]]
               /\ net' = [acked EXCEPT !.request = @ \cup s.requests,
                                       !.vote[s.term][n] = @ \cup s.grants]
          ELSE /\ node' = [node EXCEPT ![n] = s]
               /\ net' = IF durable THEN acked ELSE sent

\* Node n moves to `state` and starts to write it. (\E makes TLC evaluate a value once.)
Update(n, state, sent) ==
    \E s \in {state} :
    \E images \in {IF n \notin SlowDisks THEN <<Image(s)>>
                   ELSE IF Image(s) = Image(node[n]) THEN disk[n]
                   ELSE Append(disk[n], Image(s))} :
        Release(n, s, images, sent)

Step(n, state, sent) == Update(n, state, sent) /\ UNCHANGED <<options, reads, elected, committed>>
Send(sent) == net' = sent /\ UNCHANGED <<options, node, disk, reads, elected, committed>>

\* The oldest k writes in flight become durable.
Sync(n, k) ==
    /\ k < Len(disk[n])
    /\ Release(n, node[n], SubSeq(disk[n], k + 1, Len(disk[n])), net)
    /\ UNCHANGED <<options, reads, elected, committed>>

\* Entries are written before the term and vote, so a torn batch can leave a newer log with
\* an older hard state. Recovery raises the term to that of the last entry.
Torn(hard, image) ==
    LET term == Max(hard.term, Last(image.log)[1])
    IN [image EXCEPT !.term = term, !.vote = IF term = hard.term THEN hard.vote ELSE None,
                     !.loss = IF hard.loss = 0 THEN 0 ELSE term,
                     !.mark = hard.mark, !.bounded = hard.bounded]

\* The commit index is saved lazily, so any earlier value can come back. A mark matters only
\* if the log ends before it.
Recover(n, found, commit) ==
    \E image \in {[found EXCEPT !.mark = IF NotBehind(Last(found.log), @) THEN NoMark ELSE @]} :
        /\ commit \in image.snap..node[n].commit /\ Agree(image.log, node[n].log, commit)
        /\ node' = [node EXCEPT ![n] = Started(image, commit)]
        /\ disk' = [disk EXCEPT ![n] = <<image>>]
        /\ net' = [net EXCEPT !.term = Max(@, image.term)]  \* any rejection now carries this term
        /\ UNCHANGED <<options, reads, elected, committed>>

\* Crash and restart with the log of the k-th image. A node that is down takes no steps.
Restart(n, k, commit) == \E image \in {Torn(disk[n][1], disk[n][k])} : Recover(n, image, commit)

\* Restart with a damaged log tail. The store cannot tell a torn write, which loses nothing that
\* was acknowledged, from corruption, which does. The term and vote have a second copy.
\* If `marked`, the sync mark shows where the log ended. A store that trusts its mark does not
\* report a torn write after it: that is Restart.
Damage(n, log, commit, marked) ==
    LET old == disk[n][1]
        mark == IF marked /\ NotBehind(Last(old.log), old.mark) THEN Last(old.log) ELSE old.mark
    IN /\ old.term > 0
       /\ \E image \in {[old EXCEPT !.log = log, !.loss = old.term, !.mark = mark,
                                    !.bounded = marked /\ (old.loss = 0 \/ old.bounded)]} :
              Recover(n, image, commit)

\* What corruption can leave: a prefix of the log, or entries that the lost write had replaced.
EarlierLogs(n) ==
    LET Prefixes(log, last) == {SubSeq(log, 1, i) : i \in 0..last}
        Held(t) == IF n \in elected[t] THEN Len(net.append[t]) ELSE net.ack[t][n]
    IN Prefixes(disk[n][1].log, Len(disk[n][1].log))
           \cup UNION {Prefixes(net.append[t], Held(t)) : t \in 1..(disk[n][1].term - 1)}

EndRepair(n) ==
    /\ node[n].loss > 0 /\ Repaired(node[n])
    /\ Step(n, [node[n] EXCEPT !.loss = 0, !.mark = NoMark, !.bounded = FALSE,
                               !.repairTo = 0], net)

-----------------------------------------------------------------------------
(* Elections.                                                               *)

\* Any message, including a rejection, can bring a higher term.
UpdateTerm(n, t) ==
    /\ node[n].term < t /\ t <= net.term
    /\ Step(n, [node[n] EXCEPT !.term = t, !.vote = None, !.role = "follower", !.match = 0,
                               !.requests = {}, !.grants = {}], net)

\* A lost election, check-quorum, a stalled disk, or the leader's own removal.
StepDown(n) == node[n].role # "follower" /\ Step(n, [node[n] EXCEPT !.role = "follower"], net)

Request(n, s) == [from |-> n, term |-> s.term + 1, last |-> Last(s.log)]
Grant(m, s) == [to |-> m.from, loss |-> LossAgainst(m.last, s), blind |-> Blind(m.last, s)]

PreCampaign(n) ==
    LET s == node[n] IN
    /\ options.preVote /\ s.role # "leader" /\ s.term < MaxTerm
    /\ Step(n, [s EXCEPT !.role = "pre_candidate"],
            [net EXCEPT !.preRequest = @ \cup {Request(n, s)}])

WouldVote(n, m) == m.from # n /\ m.term > node[n].term /\ LogOk(m.last, node[n])

PreVote(n, m) ==
    /\ WouldVote(n, m)
    /\ Send([net EXCEPT !.preVote = @ \cup {[from |-> n, to |-> m.from, term |-> m.term]}])

Transfer(n, to) ==
    /\ node[n].role = "leader" /\ to # n
    /\ Send([net EXCEPT !.timeoutNow = @ \cup {[to |-> to, term |-> node[n].term]}])

WonPreVote(n, s) ==
    /\ s.role = "pre_candidate"
    /\ Quorum({v \in Nodes : v = n \/ [from |-> v, to |-> n, term |-> s.term + 1] \in net.preVote},
              Config(s.log))

\* Any node may campaign. The core lets a non-voter do so when its log may be the only one that
\* can win, for example after an interrupted promotion. Only the votes of voters count.
Campaign(n) ==
    LET s == node[n] IN
    /\ s.role # "leader" /\ s.term < MaxTerm
    /\ options.preVote /\ [to |-> n, term |-> s.term] \notin net.timeoutNow => WonPreVote(n, s)
    /\ Step(n, [s EXCEPT !.term = @ + 1, !.vote = n, !.role = "candidate", !.match = 0,
                         !.requests = {Request(n, s)}, !.grants = {Grant(Request(n, s), s)}], net)

\* A request is repeated with the current log, which a snapshot may have replaced meanwhile.
RepeatRequest(n) ==
    LET s == node[n] IN
    \/ s.role = "pre_candidate" /\ Send([net EXCEPT !.preRequest = @ \cup {Request(n, s)}])
    \/ /\ s.role = "candidate" /\ s.requests = {}
       /\ Send([net EXCEPT !.request = @ \cup {[Request(n, s) EXCEPT !.term = s.term]}])

\* A node votes even if its own configuration says it is no voter: that may be outdated.
Vote(n, m) ==
    LET s == node[n] IN
    /\ m.term = s.term /\ m.from # n /\ MayVoteFor(m.from, s) /\ LogOk(m.last, s)
    /\ Step(n, [s EXCEPT !.vote = m.from, !.grants = @ \cup {Grant(m, s)}], net)

\* A vote is weak if the voter may have lost entries that the candidate lacks. Each voter set
\* must agree by a majority without weak votes, or unanimously with a majority that is not blind.
WonElection(n, s) ==
    LET all == {v \in Nodes : \E g \in net.vote[s.term][v] : g.to = n}
        full == {v \in Nodes : \E g \in net.vote[s.term][v] : g.to = n /\ Covers(s, g.loss)}
        sighted == {v \in Nodes : \E g \in net.vote[s.term][v] : g.to = n /\ ~g.blind}
    IN \A voters \in Deciding(Config(s.log)) :
           ~Majority(full, voters) => voters \subseteq all /\ Majority(sighted, voters)

\* The leader appends an entry and sends its log without waiting for its own disk.
Lead(n, entry) ==
    \E log \in {Append(node[n].log, entry)} :
        Update(n, [node[n] EXCEPT !.role = "leader", !.led = entry.term, !.log = log],
               [net EXCEPT !.append[entry.term] = log])

BecomeLeader(n) ==
    LET s == node[n] IN
    /\ s.role = "candidate" /\ WonElection(n, s)
    /\ Lead(n, [term |-> s.term, value |-> None])
    /\ elected' = [elected EXCEPT ![s.term] = @ \cup {n}]
    /\ UNCHANGED <<options, reads, committed>>

-----------------------------------------------------------------------------
(* Replication and membership changes.                                      *)

Propose(n, value) ==
    /\ node[n].role = "leader"
    /\ Lead(n, [term |-> node[n].term, value |-> value])
    /\ UNCHANGED <<options, reads, elected, committed>>

Reconfigure(n, config) ==
    LET s == node[n] IN
    /\ s.role = "leader" /\ CommittedInTerm(s)
    /\ \A i \in (s.commit + 1)..Len(s.log) : "config" \notin DOMAIN s.log[i]
    /\ LegalChange(Config(s.log), config)
    /\ Lead(n, [term |-> s.term, config |-> config])
    /\ UNCHANGED <<options, reads, elected, committed>>

\* Receives the leader's entry i, with the term of entry i - 1. A message with several entries
\* is several of these steps. A rejection only moves nextIndex, and here any i can be next.
Accept(n, i) ==
    LET s == node[n]
        sent == net.append[s.term]
    IN /\ s.role # "leader" /\ i <= Len(sent)
       /\ IF i <= s.commit \/ Matches(s.log, i, sent[i].term)
          THEN Step(n, [s EXCEPT !.role = "follower", !.match = Max(@, Max(i, s.commit))], net)
          ELSE /\ Matches(s.log, i - 1, TermAt(sent, i - 1))
               /\ Step(n, [s EXCEPT !.role = "follower", !.match = i,
                                    !.log = Append(SubSeq(@, 1, i - 1), sent[i])], net)

\* The leader counts its own copy only once that is durable.
Commit(n, i) ==
    LET s == node[n]
        Has(v) == IF v = n THEN Stable(s.log, disk[n], i) = i ELSE net.ack[s.term][v] >= i
    IN /\ s.role = "leader" /\ i \in (s.commit + 1)..Len(s.log) /\ MayCount(s, i)
       /\ Quorum({v \in Nodes : Has(v)}, Config(s.log))
       /\ node' = [node EXCEPT ![n].commit = i]
       /\ net' = [net EXCEPT !.commit[s.term] = i]
       /\ committed' = committed \o SubSeq(s.log, Len(committed) + 1, i)
       /\ UNCHANGED <<options, disk, reads, elected>>

\* Leaders also pass on what they know to be committed in earlier terms.
Announced(term, i) == {t \in 1..term : net.commit[t] >= i} # {}

LearnCommit(n, i) ==
    /\ i \in (node[n].commit + 1)..node[n].match /\ Announced(node[n].term, i)
    /\ node' = [node EXCEPT ![n].commit = i]
    /\ UNCHANGED <<options, disk, net, reads, elected, committed>>

-----------------------------------------------------------------------------
(* Snapshots.                                                               *)

Compact(n, i) ==
    /\ i \in (node[n].snap + 1)..node[n].commit /\ Stable(node[n].log, disk[n], i) = i
    /\ node' = [node EXCEPT ![n].snap = i]
    /\ disk' = [disk EXCEPT ![n] = [k \in DOMAIN @ |-> [disk[n][k] EXCEPT !.snap = i]]]
    /\ UNCHANGED <<options, net, reads, elected, committed>>

\* The leader may still be sending a snapshot that is older than its latest.
SendSnapshot(n, i) ==
    /\ node[n].role = "leader" /\ i \in 1..node[n].snap
    /\ Send([net EXCEPT !.snapshot = @ \cup {SubSeq(node[n].log, 1, i)}])

\* Chunks are stored first, so installation can follow a restart or a change of term.
\* It discards the whole log.
Install(n, snapshot) ==
    LET s == node[n]
        i == Len(snapshot)
    IN /\ s.role # "leader" /\ i > s.commit /\ snapshot[i].term <= s.term
       /\ ~Matches(s.log, i, snapshot[i].term)
       /\ Step(n, [s EXCEPT !.log = snapshot, !.snap = i, !.commit = i, !.match = i], net)

-----------------------------------------------------------------------------
(* ReadIndex. reads[r] is also the heartbeat of round r, and `acks` are the
   replies. `floor` is history: what had been committed when the round began. *)

StartRead(n) ==
    /\ node[n].role = "leader" /\ MayRead(node[n])
    /\ reads' = Append(reads, [term |-> node[n].term, index |-> node[n].commit, acks |-> {n},
                               done |-> FALSE, floor |-> Len(committed)])
    /\ UNCHANGED <<options, node, disk, net, elected, committed>>

ConfirmRead(n, r) ==
    /\ ~reads[r].done /\ n \notin reads[r].acks /\ node[n].term = reads[r].term
    /\ reads' = [reads EXCEPT ![r].acks = @ \cup {n}]
    /\ UNCHANGED <<options, node, disk, net, elected, committed>>

FinishRead(n, r) ==
    /\ ~reads[r].done /\ node[n].role = "leader" /\ node[n].term = reads[r].term
    /\ Quorum(reads[r].acks, Config(node[n].log))
    /\ reads' = [reads EXCEPT ![r].done = TRUE, ![r].acks = {}]
    /\ UNCHANGED <<options, node, disk, net, elected, committed>>

-----------------------------------------------------------------------------

EmptyImage == [term |-> 0, vote |-> None, log |-> <<>>, snap |-> 0,
               loss |-> 0, mark |-> NoMark, bounded |-> FALSE]

\* Entries, acknowledgements and commit indexes are cumulative within a term: the latest
\* stands for all earlier ones, and a receiver can act on any of them.
NoMessages ==
    [term       |-> 0,                                       \* the highest term in any message
     preRequest |-> {},                                      \* [from, term, last]
     preVote    |-> {},                                      \* [from, to, term]
     timeoutNow |-> {},                                      \* [to, term]
     request    |-> {},                                      \* [from, term, last]
     vote       |-> [t \in Terms |-> [n \in Nodes |-> {}]],  \* [to, loss, blind], from n in t
     append     |-> [t \in Terms |-> <<>>],                  \* entries sent by the leader of t
     ack        |-> [t \in Terms |-> [n \in Nodes |-> 0]],
     commit     |-> [t \in Terms |-> 0],
     snapshot   |-> {}]

Init(preVote, config) ==
    /\ options = [preVote |-> preVote, config |-> config]
    /\ node = [n \in Nodes |-> Started(EmptyImage, 0)]
    /\ disk = [n \in Nodes |-> <<EmptyImage>>]
    /\ net = NoMessages
    /\ reads = <<>>
    /\ elected = [t \in Terms |-> {}]
    /\ committed = <<>>

\* RaftModels.tla takes these steps within bounds, and RaftTrace.tla in a recorded order.
\* The invariants assume that Corrupting is less than half of every voter set. If all damage
\* is marked, only Durability does.
Next(Values, Configs, Corrupting) ==
    \E n \in Nodes :
        \/ PreCampaign(n) \/ Campaign(n) \/ BecomeLeader(n) \/ StepDown(n) \/ StartRead(n)
        \/ RepeatRequest(n)
        \/ \E t \in Terms : UpdateTerm(n, t)
        \/ \E m \in net.preRequest : PreVote(n, m)
        \/ \E m \in net.request : Vote(n, m)
        \/ \E to \in Nodes : Transfer(n, to)
        \/ \E value \in Values : Propose(n, value)
        \/ \E config \in Configs : Reconfigure(n, config)
        \/ node[n].term > 0 /\ \E i \in DOMAIN net.append[node[n].term] : Accept(n, i)
        \/ \E i \in DOMAIN node[n].log :
               Commit(n, i) \/ LearnCommit(n, i) \/ Compact(n, i) \/ SendSnapshot(n, i)
        \/ \E snapshot \in net.snapshot : Install(n, snapshot)
        \/ \E r \in DOMAIN reads : ConfirmRead(n, r) \/ FinishRead(n, r)
        \/ \E k \in DOMAIN disk[n] : Sync(n, k) \/ \E c \in 0..node[n].commit : Restart(n, k, c)
        \/ \E log \in IF n \in Corrupting THEN EarlierLogs(n) ELSE {disk[n][1].log} :
               \E c \in 0..node[n].commit, marked \in BOOLEAN : Damage(n, log, c, marked)
        \/ EndRepair(n)

-----------------------------------------------------------------------------
(* Invariants.                                                              *)

ElectionSafety == \A t \in Terms : Cardinality(elected[t]) <= 1

\* Logs that hold an entry of the same index and term are equal up to it. Each log is compared
\* with that of the leader that created its last entry, which implies the pairwise form.
LogMatching ==
    \A n \in Nodes : \A log \in {node[n].log} :
        log # <<>> => Agree(log, net.append[log[Len(log)].term], Len(log))

\* Every leader, past or present, holds what was committed in earlier terms.
LeaderCompleteness ==
    \A t \in 1..(net.term - 1) : net.commit[t] > 0 =>
        \A u \in (t + 1)..net.term :
            elected[u] # {} => Agree(net.append[u], committed, net.commit[t])

StateMachineSafety == \A n \in Nodes : Agree(node[n].log, committed, node[n].commit)

\* If all nodes lose power now, some disk still holds all committed entries, and the nodes that
\* lack any without knowing of a loss are not a quorum.
Durability ==
    LET Lacks(image) == ~Agree(image.log, committed, Len(committed))
        unaware == {n \in Nodes :
                        \E k \in DOMAIN disk[n] : disk[n][k].loss = 0 /\ Lacks(disk[n][k])}
    IN committed # <<>> =>
           /\ \E n \in Nodes : \A k \in DOMAIN disk[n] : ~Lacks(disk[n][k])
           /\ \E voters \in VoterSetsOf(Config(committed)) : ~Majority(unaware, voters)

ReadFreshness == \A r \in DOMAIN reads : reads[r].done => reads[r].index >= reads[r].floor
=============================================================================
