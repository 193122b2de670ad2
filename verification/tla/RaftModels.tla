\* SPDX-License-Identifier: Apache-2.0
\* Copyright the Promtact authors
----------------------------- MODULE RaftModels -----------------------------
(* Bounds, initial states, reachability goals and mutants of Raft.tla.      *)
EXTENDS Raft, TLC

\* Default bounds. A configuration file overrides those it needs.
Candidates1 == {1}      \* who may campaign for term 1, 2, ...
Candidates2 == Nodes
Candidates3 == Nodes
Candidates4 == Nodes
Learners == {}          \* in the first configuration; all other nodes vote
UsePreVote == FALSE     \* also enables leadership transfer and stepping down
ProposeUpTo == 0        \* the highest index of a client command
ChangeUpTo == 0         \* the highest index of a configuration entry
VoterSets == {}         \* targets of membership changes; all other nodes become learners
Crashing == {}          \* nodes that crash, any number of times
Tearing == {}           \* nodes that restart with a damaged tail and have lost nothing
Corrupting == {}        \* nodes that restart with a damaged tail and any earlier log
Marked == {FALSE}       \* whether the sync mark covers a corrupted log
Informed == Nodes       \* followers that receive commit indexes
Compacting == {}
MaxWrites == 2          \* in flight on one disk
MaxReads == 0
Goals == {}

Candidates == <<Candidates1, Candidates2, Candidates3, Candidates4>>
FirstConfig == [voters |-> Nodes \ Learners, outgoing |-> {}, learners |-> Learners]

Empty == Init(UsePreVote, FirstConfig)

\* Node 1 has won term 1 with every vote, and all nodes know that its no-op is committed.
Established ==
    LET log == <<[term |-> 1, value |-> None]>>
        grant == [to |-> 1, loss |-> 0, blind |-> FALSE]
        image == [EmptyImage EXCEPT !.term = 1, !.vote = 1, !.log = log]
    IN /\ options = [preVote |-> UsePreVote, config |-> FirstConfig]
       /\ node = [n \in Nodes |-> IF n = 1
                                  THEN [Started(image, 1) EXCEPT !.role = "leader", !.led = 1]
                                  ELSE [Started(image, 1) EXCEPT !.match = 1]]
       /\ disk = [n \in Nodes |-> <<image>>]
       /\ net = [NoMessages EXCEPT !.term = 1, !.append[1] = log, !.commit[1] = 1,
                                   !.vote[1] = [n \in Nodes |-> {grant}],
                                   !.ack[1] = [n \in Nodes |-> IF n = 1 THEN 0 ELSE 1]]
       /\ reads = <<>>
       /\ elected = [t \in Terms |-> IF t = 1 THEN {1} ELSE {}]
       /\ committed = log

-----------------------------------------------------------------------------
(* Next within the bounds, grouped by role so that TLC evaluates few guards. *)

Changes(c) ==
    IF c.outgoing # {} THEN {[c EXCEPT !.outgoing = {}]}
    ELSE {[voters |-> v, outgoing |-> o, learners |-> Nodes \ v] :
              v \in VoterSets \ {c.voters}, o \in {{}, c.voters}}

LeaderStep(n, s) ==
    \/ \E i \in (s.commit + 1)..Len(s.log) : Commit(n, i)
    \/ Len(s.log) < ProposeUpTo /\ Propose(n, n)
    \/ Len(s.log) < ChangeUpTo /\ \E c \in Changes(Config(s.log)) : Reconfigure(n, c)
    \/ s.snap > 0 /\ SendSnapshot(n, s.snap)
    \/ Len(reads) < MaxReads /\ StartRead(n)
    \/ \E r \in DOMAIN reads : FinishRead(n, r)
    \/ /\ UsePreVote /\ s.term < MaxTerm
       /\ StepDown(n) \/ \E to \in Candidates[s.term + 1] : Transfer(n, to)

FollowerStep(n, s) ==
    \/ s.term < MaxTerm /\ n \in Candidates[s.term + 1] /\ (PreCampaign(n) \/ Campaign(n))
    \/ s.role = "candidate" /\ BecomeLeader(n)
    \/ s.snap > 0 /\ RepeatRequest(n)
    \/ \E m \in net.request :
           m.term = s.term /\ Grant(m, s) \notin net.vote[s.term][n] /\ Vote(n, m)
    \/ /\ s.term > 0 /\ n \notin elected[s.term]  \* a former leader gets no message from itself
       /\ \E i \in (s.match + 1)..Len(net.append[s.term]) : Accept(n, i)
    \/ n \in Informed /\ \E i \in (s.commit + 1)..s.match : LearnCommit(n, i)
    \/ \E snapshot \in net.snapshot : Install(n, snapshot)
    \/ \E r \in DOMAIN reads : ConfirmRead(n, r)

Faulty == Crashing \cup Tearing \cup Corrupting
FaultStep(n, s) ==
    \/ n \in Crashing /\ \E k \in DOMAIN disk[n], c \in 0..s.commit : Restart(n, k, c)
    \/ n \in Tearing /\ Damage(n, disk[n][1].log, disk[n][1].snap, FALSE)
    \/ n \in Corrupting /\ \E log \in EarlierLogs(n), marked \in Marked :
                               Damage(n, log, disk[n][1].snap, marked)
    \/ EndRepair(n)

BoundedNext ==
    \E n \in Nodes : \E s \in {node[n]} :
        \/ IF s.role = "leader" THEN LeaderStep(n, s) ELSE FollowerStep(n, s)
        \/ \E t \in (s.term + 1)..net.term : UpdateTerm(n, t)
        \/ \E m \in net.preRequest : PreVote(n, m)
        \/ n \in SlowDisks /\ Sync(n, 1)
        \/ n \in Compacting /\ Compact(n, s.commit)
        \/ n \in Faulty /\ FaultStep(n, s)

\* Checked as a property: the bounds only remove steps.
RefinesNext == [][Next(Nodes, {Config(node'[n].log) : n \in Nodes}, Corrupting)]_vars

WriteBound == \A n \in SlowDisks : Len(disk[n]) <= MaxWrites + 1

-----------------------------------------------------------------------------
(* Reachability. TLC prints each goal at the start and again when a state
   satisfies it. `promtact verify` fails a model that misses one.           *)

Leaders == {n \in Nodes : node[n].role = "leader"}
Diverged(log) == ~Agree(log, committed, Min(Len(log), Len(committed)))

Reached(goal) ==
    CASE goal = "two_leaders" -> Cardinality(Leaders) > 1
      [] goal = "commit_in_last_term" -> net.commit[MaxTerm] > 0
      [] goal = "split_vote" -> \E a, b \in net.request : a.term = b.term /\ a.from # b.from
      [] goal = "leader_by_transfer" ->
            \E n \in elected[MaxTerm] : \A m \in net.preVote : m.to # n
      [] goal = "leader_by_pre_vote" -> elected[MaxTerm] # {} /\ net.timeoutNow = {}
      [] goal = "acknowledged_entry_replaced" ->
            \E t \in Terms, n \in Nodes : ~Agree(node[n].log, net.append[t], net.ack[t][n])
      [] goal = "leader_lost_unsynced_entry" ->
            \E t \in Terms : \E n \in elected[t] :
                node[n].term = t /\ Len(node[n].log) < Len(net.append[t])
      [] goal = "commit_before_leader_sync" ->
            \E n \in Leaders : node[n].commit > Len(disk[n][1].log)
      [] goal = "snapshot_over_conflicting_log" ->
            \E n \in Nodes : node[n].snap > disk[n][1].snap /\ Diverged(disk[n][1].log)
      [] goal = "elected_while_joint" ->
            \E n \in Leaders : ~CommittedInTerm(node[n]) /\ Config(node[n].log).outgoing # {}
      [] goal = "promoted_learner_leads" -> Leaders \cap Learners # {}
      [] goal = "non_voter_elected" ->
            \E n \in Leaders : ~CommittedInTerm(node[n]) /\ n \notin Voters(Config(node[n].log))
      [] goal = "committed_entry_corrupted" ->
            \E n \in Corrupting : Len(node[n].log) < Min(net.ack[1][n], net.commit[1])
      [] goal = "elected_by_weak_votes" ->
            /\ elected[2] \ elected[1] # {}
            /\ ~Majority({v \in Nodes : \E g \in net.vote[2][v] : g.loss = 0}, Nodes)
      [] goal = "elected_with_bounded_loss" ->
            \E n \in Corrupting, v \in Nodes :
                /\ node[n].loss = 1 /\ Len(node[n].log) < net.commit[1] /\ net.vote[2][v] = {}
                /\ elected[2] \ elected[1] # {}
      [] goal = "committed_entry_restored" ->
            \E n \in Corrupting :
                node[n].mark = <<1, net.commit[1]>> /\ net.commit[1] > 1 /\ Repaired(node[n])
      [] goal = "blind_votes_refused" ->
            \E n \in Nodes :
                /\ node[n].role = "candidate" /\ ~WonElection(n, node[n])
                /\ \A v \in Nodes : \E g \in net.vote[node[n].term][v] : g.to = n
      [] goal = "leader_removed" -> \E n \in Leaders : n \notin Voters(Config(committed))
      [] goal = "read_in_last_term" ->
            \E r \in DOMAIN reads : reads[r].done /\ reads[r].term = MaxTerm
      [] goal = "read_on_deposed_leader" -> \E r \in DOMAIN reads : reads[r].index < reads[r].floor

\* Register 1 holds the goals that a worker has not seen yet.
ASSUME TLCSet(1, Goals) /\ \A goal \in Goals : PrintT(<<"goal", goal>>)
ReportGoals ==
    \A goal \in TLCGet(1) :
        Reached(goal) => TLCSet(1, TLCGet(1) \ {goal}) /\ PrintT(<<"reached", goal>>)

-----------------------------------------------------------------------------
(* Broken rules, for mutants/.                                              *)

Always1(a) == TRUE
Always2(a, b) == TRUE
Never2(a, b) == FALSE
NoLossIfBounded(last, s) == IF s.bounded THEN 0 ELSE s.loss
NoLossAtAnyMark(last, s) == IF s.mark # NoMark /\ NotBehind(last, s.mark) THEN 0 ELSE s.loss
AcknowledgedFromMemory(s, images) == s.match
IncomingVoters(c) == {c.voters}
RepairedAtCommitIndex(s) == NotBehind(Last(s.log), <<s.loss, net.commit[s.loss]>>)
=============================================================================
