using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

/// <summary>The oracle's model of one process: its state before the current input, and the messages that it received in its term.</summary>
internal sealed class NodeView(ClusterNode node)
{
    public ClusterNode Node { get; } = node;

    /// <summary>The log as it was after the last turn; changed by <see cref="Truncate"/> and <see cref="Append"/>.</summary>
    public List<LogEntry> Log { get; } = [];

    /// <summary>The length of the log, excluding entries appended in the current turn.</summary>
    public int RetainedLength { get; set; }

    /// <summary>Whether the current turn truncated the log.</summary>
    public bool IsTruncated { get; set; }

    /// <summary>The commands that the current turn truncated.</summary>
    public HashSet<string> Removed { get; } = [];

    /// <summary>Inputs of the current turn so far.</summary>
    public int Inputs { get; set; }

    /// <summary>The step before the first input of the current turn.</summary>
    public long TurnBegan { get; set; }

    /// <summary>The bonded members, and whether each announced the role Voter.</summary>
    public SortedDictionary<PeerId, (GroupMember Member, bool IsVoter)> Bonds { get; } = [];

    /// <summary>When each bond was made, on the node's clock.</summary>
    public Dictionary<PeerId, TimeSpan> BondedAt { get; } = [];

    /// <summary>The partition side that each bonded leader reported in its last heartbeat.</summary>
    public Dictionary<PeerId, PartitionSide?> Sides { get; } = [];

    /// <summary>Whether the side of the leader that sent the latest message wins the merge (positive) or loses it (negative).</summary>
    public int Precedence { get; set; }

    /// <summary>Whether the node has ever had a bond without .NET extensions.</summary>
    public bool HadPlainBond { get; private set; }

    /// <summary>The bonded voters that have reported a non-empty log.</summary>
    public HashSet<PeerId> Bootstrapped { get; } = [];

    /// <summary>When each member's bond last closed, on the node's clock, and whether the member left gracefully.</summary>
    public Dictionary<GroupMember, (TimeSpan At, bool HasDeparted)> Losses { get; } = [];

    public bool IsAuthorized { get; set; } = true;

    /// <summary>Whether the node's term-1 entries came from a catch-up that has not yet identified their lineage.</summary>
    public bool IsLineageUnknown { get; set; }

    /// <summary>The lineage that the node attributed its term-1 entries to before the current turn.</summary>
    public UniqueId? LineageId { get; set; }

    /// <summary>Whether the node needed a rollback that its state machine did not support.</summary>
    public bool HasDiverged { get; set; }

    public bool Online { get; set; }

    public bool IsCatchingUp { get; set; }

    /// <summary>The number of core events before the current turn.</summary>
    public int Events { get; set; }

    /// <summary>The time of a leader's last broadcast.</summary>
    public TimeSpan BroadcastAt { get; set; }

    /// <summary>The committed index in that broadcast.</summary>
    public ulong AnnouncedCommit { get; set; }

    /// <summary>A leader's committed index at its last two heartbeats.</summary>
    public (ulong Last, ulong Previous) AtHeartbeat { get; set; }

    /// <summary>Whether a heartbeat is due in the current input, on a leader that has bonds.</summary>
    public bool IsTick { get; set; }

    /// <summary>When the node last reported too few members.</summary>
    public TimeSpan ReportedTooFewAt { get; set; } = TimeSpan.FromSeconds(-30);

    /// <summary>When the node last reported too many voters.</summary>
    public TimeSpan ReportedTooManyAt { get; set; } = TimeSpan.FromSeconds(-30);

    /// <summary>The reason for each voter removal that the node has proposed, by log position.</summary>
    public Dictionary<(ulong Index, Term Term), VoterRemoval> Removals { get; } = [];

    public Term Term { get; set; }

    public GroupMember? Vote { get; set; }

    public RaftRole Role { get; set; }

    public LogCursor Committed { get; set; }

    public PeerId? Leader { get; set; }

    /// <summary>The incarnation of the leader that the node has accepted.</summary>
    public GroupMember Accepted { get; set; }

    public TimeSpan ElectionDeadline { get; set; } = TimeSpan.MaxValue;

    /// <summary>The last randomized election timeout, and how many times in a row that value was drawn.</summary>
    public (TimeSpan Drawn, int Times) Timer { get; set; }

    public int Resets { get; set; }

    public int Divergences { get; set; }

    public int StateChecked { get; set; }

    public ulong StateIndex { get; set; }

    /// <summary>The stripe of the node's terms after the bootstrap term, or null before the first such term.</summary>
    public ulong? Stripe { get; set; }

    public bool HasCampaigned { get; set; }

    /// <summary>How often the node has stepped down because it is not in the voter set.</summary>
    public int NonVoterStepDowns { get; set; }

    /// <summary>The terms of vote requests from non-voters, which cannot win, received while there may have been no leader.</summary>
    public HashSet<Term> NonVoterTerms { get; } = [];

    /// <summary>The highest such term received while there was certainly no leader. The node's next candidacy must exceed it.</summary>
    public Term TermToExceed { get; set; }

    /// <summary>Terms in which this process has asked for votes.</summary>
    public HashSet<Term> Campaigns { get; } = [];

    /// <summary>When the node last received a message from its leader, on the node's clock.</summary>
    public TimeSpan LeaderHeardAt { get; set; } = TimeSpan.MinValue;

    /// <summary>Its own candidacy or leadership; null as a follower.</summary>
    public Candidacy? Candidacy { get; set; }

    /// <summary>The externally visible state of the node's catch-up.</summary>
    public FetchTracker Fetches { get; } = new();

    /// <summary>The last index and size of the leader's entries that are buffered during catch-up, or null if unknown.</summary>
    public (ulong End, long Bytes)? Buffered { get; set; }

    /// <summary>The leaders and terms whose entries arrived in the current turn.</summary>
    public List<(PeerId Leader, Term Term)> HeardFrom { get; } = [];

    /// <summary>The incarnation that last sent entries, by peer id and term.</summary>
    public Dictionary<(PeerId Leader, Term Term), GroupMember> Senders { get; } = [];

    /// <summary>The end index of the last entries received in the current turn, by leader and term.</summary>
    public Dictionary<(PeerId Leader, Term Term), ulong> Ends { get; } = [];

    /// <summary>The highest round received from the leader of each term.</summary>
    public Dictionary<(PeerId Leader, Term Term), ulong> Rounds { get; } = [];

    /// <summary>The highest round received since the node accepted its leader, or null if unknown.</summary>
    public ulong? HighestRound { get; set; }

    /// <summary>The highest committed index received from the leader of each term.</summary>
    public Dictionary<(PeerId Leader, Term Term), ulong> Commits { get; } = [];

    /// <summary>
    /// The peers whose restarted process replaced their bond in the current turn. Plain members have no incarnation to show this.
    /// </summary>
    public HashSet<PeerId> Replaced { get; } = [];

    /// <summary>The local and forwarded commands that arrived in the current turn, in order.</summary>
    public List<string> Submitted { get; } = [];

    /// <summary>Whether <see cref="Submitted"/> carries over to the next turn, because the leader waits for its first roster to commit.</summary>
    public bool HoldsCommands { get; set; }

    /// <summary>How many of the held commands came in the turn of the election, and may therefore have been rejected.</summary>
    public int SubmittedBeforeElection { get; set; }

    /// <summary>The command counts of the calls in the current turn.</summary>
    public HashSet<int> CallSizes { get; } = [];

    /// <summary>The messages sent in response to the current input.</summary>
    public List<(PeerId? To, byte[] Message)> Outbox { get; } = [];

    public LogCursor Last => Log.Count == 0 ? LogCursor.Zero : new LogCursor(Log[^1].Term, new LogIndex((ulong)Log.Count));

    /// <summary>The configuration entries in the log.</summary>
    public List<(ulong Index, ConfigEntry Entry)> ConfigEntries { get; } = [];

    /// <summary>Whether both sides of the bond with a peer support the .NET message extensions.</summary>
    public bool IsExtended(ClusterNode peer) => !Node.IsPlain && !peer.IsPlain;

    /// <summary>Whether the bond with a peer is plain.</summary>
    public bool IsPlainTo(PeerId peer) => Bonds.TryGetValue(peer, out var bond) && bond.Member.Incarnation == Incarnation.None;

    /// <summary>Returns a peer's member id as this node sees it. A plain bond carries no incarnation.</summary>
    public GroupMember MemberIdOf(ClusterNode peer) => IsExtended(peer) ? peer.Member : new GroupMember(peer.Peer, Incarnation.None);

    public bool IsBonded(GroupMember member) => Bonds.TryGetValue(member.PeerId, out var bond) && bond.Member == member;

    /// <summary>Whether the node already follows the given leader in the given term.</summary>
    public bool Follows(ClusterNode leader, Term term) =>
        Role == RaftRole.Follower && Leader is not null && Accepted == MemberIdOf(leader) && Term == term;

    /// <summary>Whether the node is a leader, or follows a leader other than the given one.</summary>
    public bool HasOtherLeader(ClusterNode leader) =>
        Role == RaftRole.Leader || (Role == RaftRole.Follower && Leader is not null && Accepted != MemberIdOf(leader));

    /// <summary>Whether the given leader claims a term in which the node already has a different leader.</summary>
    public bool IsRival(ClusterNode leader, Term term) => Term == term && HasOtherLeader(leader);

    public bool IsPresent(GroupMember member) => member == Node.Member || IsBonded(member);

    public void Truncate(int count)
    {
        Log.RemoveRange(count, Log.Count - count);
        ConfigEntries.RemoveAll(r => r.Index > (ulong)count);
    }

    public void Append(LogEntry entry)
    {
        Log.Add(entry);
        if (Node.Settings.IsMajorityMode && ConfigEntry.IsConfigEntry(entry.Bytes.Span)
            && ConfigEntry.TryRead(entry.Bytes.Span, Node.Settings.InitialVoterCount, out var config))
            ConfigEntries.Add(((ulong)Log.Count, config!));
    }

    /// <summary>Returns the voter set and index of the last configuration entry at or below an index, or null before bootstrap.</summary>
    public (VoterSet VoterSet, ulong Index)? VoterSetAt(ulong index)
    {
        var at = ConfigEntries.FindLastIndex(r => r.Index <= index);
        return at < 0 ? null : (ConfigEntries[at].Entry.VoterSet, ConfigEntries[at].Index);
    }

    /// <summary>Records a new bond, which replaces any bond with the peer's previous process.</summary>
    public void Bond(ClusterNode peer)
    {
        if (Bonds.ContainsKey(peer.Peer))
            Replaced.Add(peer.Peer);
        Unbond(peer.Peer, hasDeparted: false);
        Losses.Remove(MemberIdOf(peer));
        Bonds[peer.Peer] = (MemberIdOf(peer), peer.Settings.IsVoter);
        BondedAt[peer.Peer] = Node.Now;
        HadPlainBond |= !IsExtended(peer);
    }

    public void Unbond(PeerId peer, bool hasDeparted)
    {
        if (!Bonds.Remove(peer, out var gone))
            return;
        Bootstrapped.Remove(peer);
        Sides.Remove(peer);
        Fetches.Forget(peer);
        HeardFrom.RemoveAll(h => h.Leader == peer);
        foreach (var key in Ends.Keys.Where(k => k.Leader == peer).ToArray())
            Ends.Remove(key);

        // A restarted process with this peer id may lead the same term with a lower committed index.
        foreach (var key in Commits.Keys.Where(k => k.Leader == peer).ToArray())
            Commits.Remove(key);
        if (peer == Leader)
            LeaderHeardAt = TimeSpan.MinValue;
        Candidacy?.Committee.Remove(gone.Member);
        Candidacy?.Deliveries.Remove(peer);
        foreach (var read in Candidacy?.Reads.Keys.Where(r => r.Asker == peer).ToArray() ?? [])
            Candidacy!.Reads.Remove(read);   // not null, because keys were found
        if (VoterSetAt(ulong.MaxValue)?.VoterSet.Contains(gone.Member) == true)
        {
            Losses[gone.Member] = (Node.Now, hasDeparted);
            return;
        }

        ForgetAnswers(gone.Member);
    }

    /// <summary>Discards the responses of absent members whose removal has just committed. They must respond again to be counted.</summary>
    public void ForgetRemoved(ulong committed)
    {
        foreach ((var index, var entry) in ConfigEntries)
        {
            if (index > Committed.Index.Value && index <= committed && entry.Change == ConfigChangeKind.Remove && !IsPresent(entry.Subject))
                ForgetAnswers(entry.Subject);
        }
    }

    private void ForgetAnswers(GroupMember member)
    {
        Candidacy?.HeardAt.Remove(member);
        Candidacy?.Acknowledged.Remove(member);
    }
}

/// <summary>The responses that a process received in one term, as candidate and then as leader.</summary>
internal sealed class Candidacy(Term term, GroupMember self, IEnumerable<GroupMember> bonded)
{
    public Term Term { get; } = term;

    public HashSet<GroupMember> Requested { get; } = [self, .. bonded];

    public HashSet<GroupMember> Granted { get; } = [self];

    public HashSet<GroupMember> Abstained { get; } = [];

    /// <summary>Length of the log at the election; null while it is a candidate.</summary>
    public ulong? ElectedAtIndex { get; set; }

    public TimeSpan ElectedAt { get; set; }

    /// <summary>Whether the leader was ever without bonds, when its heartbeats cannot be observed.</summary>
    public bool WasAlone { get; set; }

    /// <summary>The step at which an entry of its own term was committed first.</summary>
    public long? SettledAt { get; set; }

    /// <summary>Majority: the step and local time at which the leader accepted each forwarded read.</summary>
    public Dictionary<(PeerId Asker, ulong Request), (long Step, TimeSpan At)> Reads { get; } = [];

    /// <summary>Available: the members that count toward the quorum, and the index that each has acknowledged.</summary>
    public Dictionary<GroupMember, ulong> Committee { get; } = [];

    /// <summary>Majority: the index that each process has acknowledged, including non-voters.</summary>
    public Dictionary<GroupMember, ulong> Acknowledged { get; } = [];

    /// <summary>When each process answered last.</summary>
    public Dictionary<GroupMember, TimeSpan> HeardAt { get; } = [];

    /// <summary>The step at which each round was sent.</summary>
    public Dictionary<ulong, long> RoundSentAt { get; } = [];

    /// <summary>The greatest round each process has answered.</summary>
    public Dictionary<GroupMember, ulong> Answered { get; } = [];

    /// <summary>With the commit feed: the messages sent on each bond.</summary>
    public Dictionary<PeerId, Delivery> Deliveries { get; } = [];

    /// <summary>The other voters, if any member was fed after the last turn. Otherwise the array is empty.</summary>
    public PeerId[] VotersWhileFeeding { get; set; } = [];

    /// <summary>When a feeding leader must record its committed index for <see cref="NodeView.AtHeartbeat"/> again.</summary>
    public TimeSpan NextCommitSampleAt { get; set; }
}
