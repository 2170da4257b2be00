using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Simulation.Raft.Cluster;

/// <summary>One process of a <see cref="RaftCluster"/>: a Raft core, its clock, and its recorded outputs.</summary>
internal sealed class ClusterNode
{
    private const int MaxCommandsShown = 24;

    private long _lastBond;

    public ClusterNode(
        string name, RaftSettings settings, RandomSource random, ISyncScheme? sync = null, InMemoryLogStore? log = null)
    {
        Name = name;
        Settings = settings;
        Log = log ?? Log;
        Core = new RaftCore(settings, Log, Machine, random, sync);
        RetainsMessages = sync?.RetainsMessages ?? true;
    }

    public string Name { get; }

    public RaftSettings Settings { get; }

    public PeerId Peer => Settings.LocalId;

    public GroupMember Member => Settings.Member;

    public InMemoryLogStore Log { get; } = new();

    /// <summary>When it was started, on its own clock.</summary>
    public TimeSpan StartedAt { get; init; }

    /// <summary>How long it has been running.</summary>
    public TimeSpan Age => Now - StartedAt;

    public JournalMachine Machine { get; } = new();

    public bool RetainsMessages { get; }

    public RaftCore Core { get; }

    /// <summary>The effects that the core has requested and the cluster has not yet executed.</summary>
    public RaftEffects Effects { get; } = new();

    /// <summary>The node's own clock: schedules let timers fire in any order.</summary>
    public TimeSpan Now { get; set; }

    /// <summary>Whether the node acts like a Rust member, which sends no extension block.</summary>
    public bool IsPlain { get; init; }

    public Dictionary<ulong, CommandCompletion> Commands { get; } = [];

    public Dictionary<ulong, QueryCompletion> Queries { get; } = [];

    public List<RaftDivergence> Divergences { get; } = [];

    public List<RaftEvent> Events { get; } = [];

    /// <summary>The peers of the open bonds, by the bond number that the core uses.</summary>
    public SortedDictionary<long, PeerId> Bonds { get; } = [];

    /// <summary>Bonds the core wanted closed.</summary>
    public List<(PeerId Peer, CloseCode Code)> Closes { get; } = [];

    public string? Termination { get; set; }

    /// <summary>The committed index up to which the cluster has checked this node's log.</summary>
    public ulong CheckedCommit { get; set; }

    /// <summary>The commands in the log, excluding protocol entries.</summary>
    public IReadOnlyList<string> LoggedCommands => [.. CommandsUpTo(Core.LogPosition.Index)];

    /// <summary>The committed commands, which the state machine's state must equal.</summary>
    public IReadOnlyList<string> CommittedCommands => [.. CommandsUpTo(Core.Committed.Index)];

    public bool IsLeader => Core.Role == RaftRole.Leader;

    public override string ToString() =>
        $"{Name}: {Core.Role} t{Core.Term} {(Core.IsOnline ? "online" : "offline")} last {Core.LogPosition} "
        + $"committed {Core.Committed.Index} [{(LoggedCommands.Count > MaxCommandsShown ? "…," : "")}{string.Join(',', LoggedCommands.TakeLast(MaxCommandsShown))}]";

    /// <summary>Reports a bond with a fresh number to the core. It replaces any bond with the same peer.</summary>
    public void BondUp(GroupMember member, bool isExtended, bool isVoter, BondTraits traits = BondTraits.None, MemberProfile profile = default)
    {
        BondDown(member.PeerId);
        Bonds.Add(++_lastBond, member.PeerId);
        Core.OnBondUp(_lastBond, member, isExtended, isVoter, Now, Effects, traits, profile);
    }

    /// <summary>Removes the bond with a peer. Messages sent on it are dropped.</summary>
    public void BondDown(PeerId peer)
    {
        foreach (var number in Bonds.Where(b => b.Value == peer).Select(static b => b.Key).ToArray())
            Bonds.Remove(number);
    }

    private IEnumerable<string> CommandsUpTo(LogIndex end)
    {
        for (ulong i = 1; i <= end.Value; i++)
        {
            if (!Log.TryGet(new LogIndex(i), out var entry))
                continue;
            if (!Settings.IsMajorityMode)
                yield return JournalMachine.Decode(entry.Bytes.Span);
            else if ((EntryKind)entry.Bytes.Span[0] == EntryKind.Command)
                yield return JournalMachine.Decode(entry.Bytes.Span[1..]);
        }
    }
}
