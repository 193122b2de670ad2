\* SPDX-License-Identifier: Apache-2.0
\* Copyright the Promtact authors
------------------------------ MODULE RaftTrace ------------------------------
(* Checks that runs of the C++ core are behaviours of Raft.tla.

   An event is either an action with its arguments, which must be enabled, or
   an observation of the core, which must agree with the current state. Each
   event has at most one successor, so TLC reports a deadlock exactly where a
   run leaves the specification. verification/model/trace writes the runs.  *)
EXTENDS Raft, TLC, Json

Runs == ndJsonDeserialize("traces.ndjson")

VARIABLES
    run,
    position,   \* of the next event
    batches     \* batches[n][b]: how many of n's writes are complete once its b-th batch is

ToSet(list) == {list[i] : i \in DOMAIN list}
ToConfig(c) ==
    [voters |-> ToSet(c.voters), outgoing |-> ToSet(c.outgoing), learners |-> ToSet(c.learners)]
ToEntry(e) == IF "config" \in DOMAIN e THEN [term |-> e.term, config |-> ToConfig(e.config)] ELSE e
ToRequest(from, m) == [from |-> from, term |-> m.term, last |-> <<m.logTerm, m.index>>]

HasEntries(log, after, entries) ==
    /\ after + Len(entries) <= Len(log)
    /\ \A i \in DOMAIN entries : log[after + i] = ToEntry(entries[i])

SameState(n, s, e) ==
    /\ s.term = e.term /\ s.vote = e.vote /\ s.role = e.role /\ (s.loss > 0) = e.loss
    /\ Last(s.log) = e.last /\ s.commit = e.commit /\ s.snap = e.snap
    /\ IF e.config.voters = <<>>  \* a joining node is not told the first configuration
       THEN Config(s.log) = options.config /\ n \notin options.config.voters
       ELSE Config(s.log) = ToConfig(e.config)

\* The specification has sent the message too.
WasSent(n, m) ==
    CASE m.type = "pre_vote" -> ToRequest(n, m) \in net.preRequest
      [] m.type = "pre_vote_reply" -> [from |-> n, to |-> m.to, term |-> m.term] \in net.preVote
      [] m.type = "vote" -> ToRequest(n, m) \in net.request
      [] m.type = "vote_reply" ->  \* the core's floor makes more votes blind
            \E g \in net.vote[m.term][n] :
                g.to = m.to /\ g.loss = m.hintTerm /\ (g.blind => m.hint = 1)
      [] m.type = "timeout_now" -> [to |-> m.to, term |-> m.term] \in net.timeoutNow
      [] m.type = "append" ->
            /\ n \in elected[m.term] /\ Announced(m.term, m.commit)
            /\ Matches(net.append[m.term], m.index, m.logTerm)
            /\ HasEntries(net.append[m.term], m.index, m.entries)
      [] m.type = "append_reply" -> m.index <= net.ack[m.term][n]
      [] m.type = "heartbeat" -> n \in elected[m.term] /\ Announced(m.term, m.commit)
      [] OTHER -> m.term <= disk[n][1].term

\* The read's index comes from a confirmed round that began after the request, and is applied.
MayServe(n, e) ==
    /\ e.index <= e.applied /\ e.applied <= node[n].commit
    /\ \E r \in (e.after + 1)..Len(reads) : reads[r].done /\ reads[r].index = e.index

Observe(holds) == holds = TRUE /\ UNCHANGED vars

Protocol(n, e) ==
    CASE e.is = "State" -> Observe(SameState(n, node[n], e))
      [] e.is = "Send" ->
            IF WasSent(n, e) THEN UNCHANGED vars ELSE RepeatRequest(n) /\ WasSent(n, e)'
      [] e.is = "Apply" ->
            Observe(HasEntries(SubSeq(committed, 1, node[n].commit), e.after, e.entries))
      [] e.is = "ServeRead" -> Observe(MayServe(n, e))
      [] e.is = "Accept" -> Accept(n, e.i)
      [] e.is = "LearnCommit" -> LearnCommit(n, e.i)
      [] e.is = "Commit" -> Commit(n, e.i)
      [] e.is = "Propose" -> Propose(n, e.entry.value)
      [] e.is = "Reconfigure" -> Reconfigure(n, ToConfig(e.entry.config))
      [] e.is = "UpdateTerm" -> IF e.i > node[n].term THEN UpdateTerm(n, e.i) ELSE UNCHANGED vars
      [] e.is = "StepDown" -> IF node[n].role # "follower" THEN StepDown(n) ELSE UNCHANGED vars
      [] e.is = "PreCampaign" -> PreCampaign(n)
      [] e.is = "PreVote" ->
            \E m \in net.preRequest \cap {ToRequest(e.from, e)} :
                IF WouldVote(n, m) THEN PreVote(n, m) ELSE UNCHANGED vars
      [] e.is = "Campaign" -> Campaign(n)
      [] e.is = "Vote" ->  \* the next State or Send event shows whether the core decided alike
            \E m \in net.request \cap {ToRequest(e.from, e)} :
                IF LogOk(m.last, node[n]) THEN Vote(n, m) ELSE UNCHANGED vars
      [] e.is = "BecomeLeader" -> BecomeLeader(n)
      [] e.is = "Transfer" -> Transfer(n, e.i)
      [] e.is = "Damage" -> Damage(n, SubSeq(node[n].log, 1, e.last[2]), e.commit, e.marked)
      [] e.is = "EndRepair" -> EndRepair(n)
      [] e.is = "Compact" -> Compact(n, e.i)
      [] e.is = "SendSnapshot" -> SendSnapshot(n, e.i)
      [] e.is = "Install" -> \E s \in net.snapshot : Len(s) = e.i /\ Install(n, s)
      [] e.is = "StartRead" -> StartRead(n)
      [] e.is = "ConfirmRead" -> ConfirmRead(n, e.i)
      [] e.is = "FinishRead" -> FinishRead(n, e.i)

Replay(n, e) ==
    CASE e.is = "Write" ->
            /\ batches' = [batches EXCEPT ![n] = Append(@, Len(disk[n]) - 1)]
            /\ UNCHANGED vars
      [] e.is = "Sync" ->
            LET own == batches[n] IN
            /\ Sync(n, own[1])
            /\ batches' = [batches EXCEPT ![n] = [b \in 1..(Len(own) - 1) |-> own[b + 1] - own[1]]]
      [] e.is = "Restart" ->
            /\ \E k \in DOMAIN disk[n] :
                   /\ Last(disk[n][k].log) = e.last /\ disk[n][k].snap = e.snap
                   /\ Restart(n, k, e.commit)
            /\ batches' = [batches EXCEPT ![n] = <<>>]
      [] OTHER -> Protocol(n, e) /\ UNCHANGED batches

TraceInit ==
    /\ run \in DOMAIN Runs /\ position = 1 /\ batches = [n \in Nodes |-> <<>>]
    /\ Init(Runs[run].preVote, ToConfig(Runs[run].config))

TraceNext ==
    IF position > Len(Runs[run].events) THEN UNCHANGED <<vars, run, position, batches>>
    ELSE /\ \E e \in {Runs[run].events[position]} : Replay(e.n, e)
         /\ position' = position + 1 /\ run' = run

Cursor == <<run, position>>

\* What TLC prints for each step of a rejected run.
Shown ==
    LET e == Runs[run].events[Min(position, Len(Runs[run].events))]
    IN [at |-> <<"seed", Runs[run].seed, "event", position, e.is, "node", e.n>>, event |-> e,
        state |-> [node[e.n] EXCEPT !.log = Last(@)]]

\* The runs together must take every action.
Goals == {"Accept", "Apply", "BecomeLeader", "Campaign", "Commit", "Compact", "ConfirmRead",
          "FinishRead", "Install", "LearnCommit", "PreCampaign", "PreVote", "Propose",
          "Reconfigure", "Restart", "SendSnapshot", "ServeRead", "StartRead", "StepDown", "Sync",
          "Transfer", "UpdateTerm", "Vote", "Damage", "EndRepair"}
ASSUME \A goal \in Goals :
    /\ PrintT(<<"goal", goal>>)
    /\ (\E r \in DOMAIN Runs : \E i \in DOMAIN Runs[r].events : Runs[r].events[i].is = goal)
           => PrintT(<<"reached", goal>>)

\* Enough runs must also hold a full and a blind vote from a node whose log ends before its mark.
MarkGoals == IF Len(Runs) < 200 THEN {} ELSE {"full_vote_before_mark", "blind_vote"}
ASSUME TLCSet(1, MarkGoals) /\ \A goal \in MarkGoals : PrintT(<<"goal", goal>>)
VotedBeforeMark(goal) ==
    \E n \in Nodes : \E s \in {node[n]} :
        /\ ~NotBehind(Last(s.log), s.mark) /\ s.loss < s.term /\ s.vote # n
        /\ \E g \in net.vote[s.term][n] : IF goal = "blind_vote" THEN g.blind ELSE g.loss = 0
ReportGoals ==
    \A goal \in TLCGet(1) :
        VotedBeforeMark(goal) => TLCSet(1, TLCGet(1) \ {goal}) /\ PrintT(<<"reached", goal>>)
=============================================================================
