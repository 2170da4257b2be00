using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol;

/// <summary>Runs an election and a leadership transfer on a group in memory, with one write after each.</summary>
/// <remarks>
/// This JIT-compiles about 200 methods in advance. Otherwise they would be compiled during the first real leadership transfer, while the
/// group's writes are blocked.
/// </remarks>
internal sealed class RaftWarmup
{
    private readonly WarmupNode[] _nodes;
    private TimeSpan _now;

    private RaftWarmup(bool isMajority, RandomSource random) =>
        _nodes = [new(1, isMajority, random), new(2, isMajority, random), new(3, isMajority, random)];

    /// <summary>
    /// Runs the warm-up with or without a required quorum. Returns whether the leader has changed and all members have both writes.
    /// </summary>
    public static bool Run(bool isMajority, RandomSource random) => new RaftWarmup(isMajority, random).Run();

    private bool Run()
    {
        (var leader, var caller) = (_nodes[0], _nodes[2]);
        foreach (var node in _nodes)
        {
            node.Core.Start(_now, node.Effects);
            foreach (var other in _nodes)
            {
                if (other != node)
                    node.Core.OnBondUp(other.Number, other.Settings.Member, supportsExtensions: true, isVoter: true, _now, node.Effects);
            }
        }

        _now = leader.Core.ElectionDeadline;
        leader.Core.Advance(_now, leader.Effects);
        DeliverUntilQuiet();
        SubmitWrite(caller);
        leader.Core.TransferLeadership(_now, leader.Effects);
        DeliverUntilQuiet();
        SubmitWrite(caller);
        return leader.Core.Role == RaftRole.Follower && Array.TrueForAll(_nodes, static a => a.AppliedCount == 2);
    }

    private void SubmitWrite(WarmupNode caller)
    {
        caller.Core.Submit(caller, [new byte[1]], SubmitMode.WaitForCommit, _now, caller.Effects);
        DeliverUntilQuiet();
    }

    private void DeliverUntilQuiet()
    {
        bool isQuiet;
        do
        {
            isQuiet = true;
            foreach (var node in _nodes)
            {
                node.Core.Flush(_now, node.Effects);
                foreach (var outgoing in node.Effects.Frames)
                {
                    isQuiet = false;
                    Deliver(node, outgoing);
                }

                node.Effects.Clear();
            }
        }
        while (!isQuiet);
    }

    private void Deliver(WarmupNode sender, in OutgoingFrame outgoing)
    {
        foreach (var receiver in _nodes)
        {
            // Copy the payload without its leading tag byte. A copy is needed because the receiver keeps slices of the buffer.
            if (receiver != sender && outgoing.IsAddressedTo(receiver.Number))
                receiver.Core.Receive(sender.Settings.LocalId, outgoing.Frame.Payload[1..].ToArray(), _now, receiver.Effects);
        }
    }

    private sealed class WarmupNode : IRaftMachine
    {
        public WarmupNode(byte number, bool isMajority, RandomSource random)
        {
            Number = number;
            Span<byte> id = stackalloc byte[PeerId.Length];
            id.Fill(number);
            Settings = new RaftSettings
            {
                LocalId = PeerId.FromRawUnchecked(id),
                Incarnation = Incarnation.Random(random),
                InitialVoterCount = isMajority ? 3 : 0,
            };
            Core = new RaftCore(Settings, new InMemoryLogStore(), this, random);
        }

        /// <summary>The node's number. Other nodes also use it as the id of their connection to this node.</summary>
        public byte Number { get; }

        public RaftSettings Settings { get; }

        public RaftCore Core { get; }

        public RaftEffects Effects { get; } = new();

        public int AppliedCount { get; private set; }

        public LeadershipPreference Preference => LeadershipPreference.Normal;

        public void ApplyBatch(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context) => AppliedCount += commands.Length;

        public bool TryReset() => false;

        public bool TryQuery(ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> result, out Exception? error)
        {
            (result, error) = (default, null);
            return true;
        }

        public bool IsWellFormed(ReadOnlySpan<byte> command) => true;
    }
}
