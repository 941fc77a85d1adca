// SWIM as Concord runs it: with Lifeguard, push/pull, leaving, and refused connections as evidence.
//
// "SWIM" is the paper of Das, Gupta and Motivala (2002), and "Lifeguard" that of Dadgar, Phillips and Currey (2018).
// The word DEPARTURE marks each place where Concord differs from both. ../swim/DESIGN.md has the longer reasons.
//
// # How to read it
//
// The text describes ONE member. An action is one thing that it may do: a list of named rules, and an effect.
//
//     pure def takeNack(s: Member, m: Message): Outcome = guarded(
//       [nackIsExpected(s, m)],                                       the rules, which must all hold
//       { ...s, probe: { ...s.probe, nacks: s.probe.nacks + 1 } })    the member afterwards
//
// A member MUST take accept, confirm, refute, mergeList and takeAck for each claim or message that enables them, and
// expire, letGo, askHelpers and endProbe at the first tick that does. It must accuse the target of a failed probe.
// The rules of believe and report compare a real member with the result, so they notice what it has left out.
//
//     swim/member.qnt          claims and their order, messages, and the state of a member
//     swim/precedence.qnt      what it believes of the others
//     swim/suspicion.qnt       suspicions and their timeout
//     swim/refutation.qnt      its own incarnation
//     swim/identity.qnt        other nodes with its name or its ID
//     swim/probes.qnt          the protocol period, and local health
//     swim/responses.qnt       acks, and help with the probes of others
//     swim/dissemination.qnt   what it tells others, and its driver
//     swim/comparison.qnt      what a real member must show after a step
//
// swim/pool.qnt puts three members on a network that fails:
//
//     quint run --backend=typescript --max-samples=10 --max-steps=12 --invariant=safe spec/swim/pool.qnt
//
// The Go package swimspec has the same actions and rules, and judges each step of the real members in the tests.
//
// # What it leaves out
//
// - User events, queries, coordinates, digests, the results of proofs, and which of two rivals gives way.
// - Which queued claims a packet carries, and when a member sends extra gossip or begins a push/pull.
// - Pools of more than 16 members, because Quint has no logarithm. The judge has them.
// - The weaker rules by which the judge reads a trace that shows only beliefs and claims.
module swim {
  import member.* from "./swim/member"
  import precedence.* from "./swim/precedence"
  import suspicion.* from "./swim/suspicion"
  import refutation.* from "./swim/refutation"
  import identity.* from "./swim/identity"
  import probes.* from "./swim/probes"
  import responses.* from "./swim/responses"
  import dissemination.* from "./swim/dissemination"
  import comparison.* from "./swim/comparison"

  export member.*
  export precedence.*
  export suspicion.*
  export refutation.*
  export identity.*
  export probes.*
  export responses.*
  export dissemination.*
  export comparison.*
}
