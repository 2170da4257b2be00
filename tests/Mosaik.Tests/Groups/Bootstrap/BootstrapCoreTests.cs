using Mosaik.Groups;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Bootstrap;

/// <summary>The decision on whether a member may bootstrap its group. Each case changes a few facts of a voter that may do so.</summary>
public sealed class BootstrapCoreTests
{
    private const GroupStateFlags Voter = GroupStateFlags.Voter, Running = Voter | GroupStateFlags.Bootstrapped;
    private const GroupStateFlags OnDisk = Running | GroupStateFlags.Stored;

    private static readonly PeerId[] Peers = [.. Enumerable.Range(1, 7).Select(static i => SecretKey.FromId(UniqueId.From($"node {i}")).PeerId).Order()];
    private static readonly PeerId Local = Peers[1], Smaller = Peers[0], B = Peers[2], C = Peers[3], D = Peers[4];
    private static readonly GroupDefinition Definition = new(GroupId.From("orders"), UniqueId.From("orders"), Safety.Majority(3), "orders");
    private static readonly MemberOrigin NotAllowed = new(AllowsBootstrap: false);
    private static readonly ConfiguredPeers Silent = new(new("10.0.0.1:7000"));
    private static readonly AnchorGroup Anchor = new("anchor", IsOnline: true, Voters: [Local, D, Smaller], SyncedVoters: []);

    private static readonly ClusterView View = new()
    {
        LocalId = Local,
        Definition = Definition,
        Group = new ResolvedGroup(Definition.Id, Definition.Safety),
        Announcements = [Announce(B), Announce(C)],
        ConnectedMembers = [B, C],
        ConnectedVoters = [B, C],
        RejoinTimeout = TimeSpan.FromMinutes(1),
        BootstrapDelay = TimeSpan.FromSeconds(3),
    };

    private static readonly BootstrapFacts Ready = new()
    {
        RequiresQuorum = true,
        IsVoterOfNewGroup = true,
        Progress = LocalProgress.None,
        Origin = new(AllowsBootstrap: true),
        Cluster = View,
    };

    private static readonly BootstrapFacts Available = Ready with { RequiresQuorum = false, IsVoterOfNewGroup = false, Cluster = null };
    private static readonly ClusterView Restorable = View with { Backup = BackupLookupResult.Restore };

    private static readonly ClusterView Convertible = View with
    {
        Group = View.Group with { ConversionSource = new(Definition.IdWithoutSafety, Safety.Available, OnDisk) { ConversionSourceEnd = At(5) } },
        AreAllMembersConnected = true,
    };

    private static readonly ClusterView SixVoters = View with { ConnectedMembers = Peers[2..], ConnectedVoters = Peers[2..] };

    private static readonly ClusterView FiveVoters = View with { ConnectedMembers = Peers[2..6], ConnectedVoters = Peers[2..6] };

    private static readonly (string Name, BootstrapFacts Facts, BootstrapCause Expected)[] Cases =
    [
        ("three new voters", Ready, BootstrapCause.Allowed),
        ("a learner, or a member with a voter set", Ready with { IsVoterOfNewGroup = false, Cluster = null }, BootstrapCause.NotNeeded),
        ("a suspended voter", Ready with { IsSuspended = true, Cluster = null }, BootstrapCause.Suspended),
        ("a peer of an unsupported release", With(View with { UnsupportedPeer = "10.0.0.1:7000" }), BootstrapCause.UnsupportedPeer),
        ("no quorum", Available, BootstrapCause.NotNeeded),
        ("no quorum, outside the cluster", Available with { ClusterIdSource = "Mosaik:ClusterId" }, BootstrapCause.OutsideCluster),
        ("no quorum, with a term", Available with { ClusterIdSource = "Mosaik:ClusterId", Progress = LocalProgress.Bootstrapped }, BootstrapCause.NotNeeded),
        ("no quorum, not allowed", Available with { Origin = NotAllowed }, BootstrapCause.NotAllowed),
        ("no quorum, mDNS runs", Available with { Discovery = new() { RunningSearch = "mDNS" } }, BootstrapCause.AwaitsDiscovery),
        ("no quorum, a found peer", Available with { Discovery = new() { UnheardPeers = [B] } }, BootstrapCause.AwaitsDiscovery),
        ("no quorum, a silent seed", Available with { Discovery = new() { SilentSeeds = Silent.Census.SilentNames } }, BootstrapCause.AwaitsDiscovery),
        ("no quorum, a silent seed after the limit",
            Available with { Discovery = new() { SilentSeeds = Silent.Census.SilentNames, Uptime = BootstrapCore.DiscoveryTimeout } }, BootstrapCause.NotNeeded),
        ("no quorum, a member connects to an old node",
            Available with { Discovery = new() { ConnectingMembers = [B], Uptime = TimeSpan.FromDays(1) } }, BootstrapCause.AwaitsDiscovery),
        ("no quorum, a member after the limit",
            Available with { Discovery = new() { ConnectingMembers = [B], Elapsed = BootstrapCore.DiscoveryTimeout } }, BootstrapCause.NotNeeded),
        ("a voter has it on disk", With(Adding(View, Announce(D, OnDisk))), BootstrapCause.ExistsElsewhere),
        ("a killed voter has it on disk", With(Adding(View, Announce(D, OnDisk, PeerEntryAge.Removed))), BootstrapCause.ExistsElsewhere),
        ("it is closed on a disk", With(Adding(View, Announce(D, GroupStateFlags.Stored | GroupStateFlags.Suspended))), BootstrapCause.ExistsElsewhere),
        ("a killed voter had it in memory", With(Adding(View, Announce(D, Running, PeerEntryAge.OlderThanProcess))), BootstrapCause.Allowed),
        ("a killed voter had it in memory, with ClusterId",
            With(Adding(View, Announce(D, Running, PeerEntryAge.OlderThanProcess)) with { HasClusterId = true }), BootstrapCause.ExistsElsewhere),
        ("a variant exists", With(View with { Group = new(GroupId.From("variant"), Safety.Majority(5)) }), BootstrapCause.ExistsElsewhere),
        ("outside the cluster", Ready with { ClusterIdSource = "Mosaik:ClusterId" }, BootstrapCause.OutsideCluster),
        ("not allowed", Ready with { Origin = NotAllowed }, BootstrapCause.NotAllowed),
        ("a corrupted journal", Ready with { Origin = new(AllowsBootstrap: true, ReplacesJournal: true) }, BootstrapCause.LostData),
        ("a discarded history", Ready with { Origin = new(AllowsBootstrap: true, AwaitsOtherHistory: true) }, BootstrapCause.LostData),
        ("two of three voters", With(View with { ConnectedVoters = [B] }), BootstrapCause.TooFewVoters),
        ("a peer reads its directory", With(Adding(View, Announce(D, Voter | GroupStateFlags.Opening))), BootstrapCause.PeerIsBusy),
        ("three of five voters", With(Adding(View, Announce(D), Announce(Smaller))), BootstrapCause.Allowed),
        ("three of six voters", With(Adding(View, Announce(D), Announce(Smaller), Announce(Peers[5]))), BootstrapCause.VotersUnreachable),
        ("six of six voters", With(SixVoters), BootstrapCause.AllowedWithAllVoters),
        ("five of six voters, before the limit", With(Adding(FiveVoters, Silenced(Smaller, 59))), BootstrapCause.VotersUnreachable),
        ("five of six voters, after the limit", With(Adding(FiveVoters, Silenced(Smaller, 60))), BootstrapCause.AllowedWithAllVoters),
        ("five of six voters, and the silent one runs the group", With(Adding(FiveVoters, Silenced(Smaller, 60, Running))), BootstrapCause.VotersUnreachable),
        ("half of the voters, after the limit",
            With(Adding(View, Silenced(D, 60), Silenced(Smaller, 60), Silenced(Peers[5], 60))), BootstrapCause.VotersUnreachable),
        ("a peer died while reading its directory", With(Adding(View, Silenced(D, 60, Voter | GroupStateFlags.Opening))), BootstrapCause.PeerIsBusy),
        ("a minority of the anchor", With(View with { Anchor = Anchor }), BootstrapCause.AwaitsAnchorQuorum),
        ("an offline anchor", With(View with { Anchor = Anchor with { IsOnline = false, SyncedVoters = [D] } }), BootstrapCause.AwaitsAnchorQuorum),
        ("a quorum of the anchor replaces the configured peers",
            With(View with { Anchor = Anchor with { SyncedVoters = [D] }, ObservePeers = static _ => Silent }), BootstrapCause.Allowed),
        ("an anchor without other voters",
            With(View with { Anchor = Anchor with { Voters = [Local] }, ObservePeers = static _ => Silent }), BootstrapCause.AwaitsConfiguredPeers),
        ("a silent peer", With(View with { ObservePeers = static _ => Silent }), BootstrapCause.AwaitsConfiguredPeers),
        ("a silent peer after the limit", With(View with { ObservePeers = static _ => Silent with { HasTimedOut = true } }), BootstrapCause.Allowed),
        ("a silent peer after the limit, without data",
            With(View with { WaitsForPeers = true, ObservePeers = static _ => Silent with { HasTimedOut = true } }), BootstrapCause.AwaitsConfiguredPeers),
        ("closed ports at half of the addresses",
            With(View with { WaitsForPeers = true, ObservePeers = static _ => new(new(null, 3, 3), HasTimedOut: true) }), BootstrapCause.AwaitsConfiguredPeers),
        ("closed ports at a minority", With(View with { WaitsForPeers = true, ObservePeers = static _ => new(new(null, 3, 2)) }), BootstrapCause.Allowed),
        ("closed ports, with data", With(View with { ObservePeers = static _ => new(new(null, 1, 3)) }), BootstrapCause.Allowed),
        ("a peer with another key",
            With(View with { ObservePeers = static _ => new(Silent.Census, HasTimedOut: true, IsMisconfigured: true) }), BootstrapCause.AwaitsConfiguredPeers),
        ("a configured peer that is presumed dead",
            With(Adding(View, Announce(D, Running, PeerEntryAge.OlderThanProcess)) with { ObservePeers = static isDead => isDead(D) ? Silent : default }),
            BootstrapCause.AwaitsConfiguredPeers),
        ("many new groups", Ready with { IsAwaitingTurn = true }, BootstrapCause.AwaitsTurn),
        ("a backup", With(Restorable), BootstrapCause.RestoresBackup),
        ("a backup, where an empty start is forbidden", With(Restorable) with { Origin = NotAllowed, ClusterIdSource = "Mosaik:ClusterId" }, BootstrapCause.RestoresBackup),
        ("an unchecked backup", With(View with { Backup = new(ShouldRestore: false, "checking") }), BootstrapCause.AwaitsBackup),
        ("a migration", With(View with { Backup = BackupLookupResult.Restore with { IsMigration = true } }), BootstrapCause.Migrates),
        ("a backup and a smaller id", With(Restorable with { ConnectedVoters = [Smaller, B, C] }), BootstrapCause.AwaitsBackup),
        ("a backup and a smaller id without the setting",
            With(Restorable with { HasRestoreSource = true, ConnectedVoters = [Smaller, B, C] }), BootstrapCause.RestoresBackup),
        ("a backup and a smaller id with the setting",
            With(Restorable with { HasRestoreSource = true, ConnectedVoters = [Smaller, B, C], VotersWithRestoreSource = [Smaller] }), BootstrapCause.AwaitsBackup),
        ("a migration and a larger id with RestoreFrom",
            With(View with { Backup = BackupLookupResult.Restore with { IsMigration = true }, VotersWithRestoreSource = [B] }), BootstrapCause.AwaitsBackup),
        ("no backup, but a peer that restores", With(Adding(View, Announce(D, Voter | GroupStateFlags.AwaitsRestore))), BootstrapCause.AwaitsBackup),
        ("no backup, and a silent peer that was about to restore",
            With(Adding(View, Announce(D, Voter | GroupStateFlags.AwaitsRestore) with { Silence = TimeSpan.FromSeconds(30) })), BootstrapCause.Allowed),
        ("a backup and a leader", With(Restorable) with { HasLeader = true }, BootstrapCause.AwaitsBackup),
        ("a backup and a silent peer", With(Restorable with { ObservePeers = static _ => Silent }), BootstrapCause.AwaitsBackup),
        ("a backup and a survivor", With(Restorable with { ConnectedVoterWithData = B }), BootstrapCause.ExistsElsewhere),
        ("a backup and an absent voter", With(Adding(Restorable, Announce(D, Voter, PeerEntryAge.OlderThanProcess))), BootstrapCause.AwaitsBackup),
        ("a backup and a destroyed voter",
            With(Adding(Restorable, Announce(D, OnDisk, PeerEntryAge.OlderThanProcess)) with { Elapsed = TimeSpan.FromSeconds(30) }), BootstrapCause.RestoresBackup),
        ("old data", With(Convertible), BootstrapCause.Converts),
        ("old data and a backup", With(Convertible with { Backup = BackupLookupResult.Restore }), BootstrapCause.Converts),
        ("old data, not allowed", With(Convertible) with { Origin = NotAllowed }, BootstrapCause.AwaitsConversion),
        ("old data that a peer has converted", With(Convertible) with { Progress = LocalProgress.HasEntries }, BootstrapCause.AwaitsConversion),
        ("old data, while members connect", With(Convertible with { AreAllMembersConnected = false }), BootstrapCause.AwaitsConversion),
        ("old data and an absent former member", With(Convertible with { FormerMembers = [D] }), BootstrapCause.AwaitsConversion),
        ("old data after the rejoin timeout", With(Convertible with { FormerMembers = [D], Elapsed = View.RejoinTimeout }), BootstrapCause.Converts),
        ("old data that includes a peer's", With(Convertible with { Announcements = [new(Announce(B).Group with { ConversionSourceEnd = At(4) })] }), BootstrapCause.Converts),
        ("old data that lacks a peer's",
            With(Convertible with { Announcements = [new(Announce(B).Group with { ConversionSourceEnd = new(default, new(9)) })] }), BootstrapCause.SourcesDiffer),
        ("old data that a peer finds unmerged", With(Convertible with { Announcements = [Announce(B, Voter | GroupStateFlags.Unmerged)] }), BootstrapCause.AwaitsMerge),
        ("old data that is being merged", With(Convertible) with { IsRunningSource = true }, BootstrapCause.AwaitsMerge),
        ("later old data on a peer",
            With(Convertible with { Announcements = [new(Announce(B).Group with { ConversionSourceEnd = At(6) })] }), BootstrapCause.AwaitsConversion),
    ];

    public static TheoryData<string> CaseNames => [.. Cases.Select(static row => row.Name)];

    [Theory, MemberData(nameof(CaseNames))]
    public void The_facts_decide(string name)
    {
        var (_, facts, expected) = Cases.Single(row => row.Name == name);
        Assert.Equal(expected, BootstrapCore.Decide(facts).Cause);
    }

    [Fact]
    public void Every_cause_has_a_case() => Assert.Equal(Enum.GetValues<BootstrapCause>(), Cases.Select(static row => row.Expected).Distinct().Order());

    [Fact]
    public void The_protocol_page_lists_every_cause_with_its_permit()
    {
        var rows = File.ReadLines(Repository.PathOf("docs", "protocol", "definitions.md"))
            .SkipWhile(static line => !line.StartsWith("| Cause | Permit |", StringComparison.Ordinal)).Skip(2)
            .TakeWhile(static line => line.StartsWith('|'))
            .Select(static line => string.Join(' ', line.Split('|')[1..3].Select(static cell => cell.Trim(' ', '`'))));
        Assert.Equal(Enum.GetValues<BootstrapCause>().Select(static cause => $"{cause} {new BootstrapDecision(cause).Permit}"), rows);
    }

    [Fact]
    public void A_member_that_has_lost_its_data_never_campaigns_with_an_empty_log()
    {
        foreach (var (name, facts, _) in Cases.Where(static row => row.Facts.IsVoterOfNewGroup))
        {
            var decision = BootstrapCore.Decide(facts with { Origin = facts.Origin with { ReplacesJournal = true } });
            Assert.False(decision.MayCampaign, name);
            Assert.True(facts.IsSuspended || decision.Permit == BootstrapPermit.Refuse, name);
        }
    }

    [Fact]
    public void The_decision_names_the_work_that_ends_a_wait()
    {
        Assert.Equal([D, Smaller], BootstrapCore.Decide(With(View with { Anchor = Anchor })).PeersToContact);
        Assert.Equal([D, Smaller], BootstrapCore.Decide(With(Restorable with { Anchor = Anchor })).PeersToContact);
        Assert.True(BootstrapCore.Decide(With(View with { ObservePeers = static _ => Silent })).PostponesTimeouts);
        var afterLimit = BootstrapCore.Decide(With(View with { ObservePeers = static _ => Silent with { HasTimedOut = true } }));
        Assert.Equal((Silent.Census.SilentNames, false), (afterLimit.IgnoredPeers, afterLimit.PostponesTimeouts));
    }

    private static BootstrapFacts With(ClusterView view) => Ready with { Cluster = view };

    private static ClusterView Adding(ClusterView view, params AnnouncedGroup[] announcements) =>
        view with { Announcements = [.. view.Announcements, .. announcements] };

    private static AnnouncedGroup Announce(PeerId peer, GroupStateFlags flags = Voter, PeerEntryAge age = PeerEntryAge.Current) =>
        new(new DiscoveredGroup(Definition.Id, Definition.Safety, flags) { Peer = peer }, age);

    private static AnnouncedGroup Silenced(PeerId peer, int seconds, GroupStateFlags flags = Voter) =>
        Announce(peer, flags) with { Silence = TimeSpan.FromSeconds(seconds) };

    private static LogCursor At(ulong index) => new(new Term(1), new LogIndex(index));
}
