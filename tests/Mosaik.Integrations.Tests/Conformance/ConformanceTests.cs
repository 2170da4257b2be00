using System.Reflection;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Jobs;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Integrations.Tests.Conformance;

/// <summary>
/// Runs every shared option and lifecycle event against every data type. No test is skipped: for a gap that <see cref="Subject"/> states, the
/// test checks what happens instead.
/// </summary>
public sealed class ConformanceTests
{
    private const string Option = "Option";

    private static readonly ReplicationOptions WithTickets = new() { Tickets = [new Validator()] }, WithSecret = new() { Secret = UniqueId.From("secret") };
    private static readonly Ticket Ticket = new("staff", [1]);

    public static TheoryData<string> Types => [.. Subject.All.Keys];

    [Fact]
    public void Every_shared_option_has_a_test() => Assert.Empty(typeof(ReplicationOptions).GetProperties().Select(static option => option.Name)
        .Except(typeof(ConformanceTests).GetMethods().SelectMany(static test => test.GetCustomAttributes<TraitAttribute>(), static (_, trait) => trait.Value)));

    [Theory, Slow, MemberData(nameof(Types))]
    public void Bootstrapping_waits_for_all_replicas(string type) => Deployment.Run(type, 3, static async cluster =>
    {
        Member[] early = [await cluster.StartAsync(), await cluster.StartAsync()];
        await cluster.StayOfflineAsync(early);
        await cluster.ExpectAsync(hasItem: false, [.. early, await cluster.StartAsync()]);
    });

    [Theory, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.AllowBootstrap))]
    public void Bootstrapping_can_be_forbidden(string type) => Deployment.Run(type, 1, static async cluster =>
        await cluster.StayOfflineAsync(await cluster.StartAsync(new() { AllowBootstrap = false })));

    [Theory, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.Safety))]
    public void Available_is_supported_or_refused(string type) => Deployment.Run(type, 3, static async cluster =>
    {
        var start = cluster.StartAsync(new() { Safety = Safety.Available });
        if (cluster.Subject.Has(Feature.Available))
            await cluster.ExpectAsync(hasItem: false, await start);
        else
            Assert.Contains("Mosaik:Replicas", (await Assert.ThrowsAsync<MosaikConfigurationException>(() => start)).Message);
    });

    [Theory, Slow, MemberData(nameof(Types))]
    public void Data_survives_a_power_failure_of_all_replicas(string type) => Deployment.Run(type, 3, static async cluster =>
    {
        var members = await cluster.FillAsync();
        await cluster.CrashAsync(members);
        for (var i = 0; i < members.Length; i++)
            members[i] = await cluster.StartAsync(new() { AllowBootstrap = false }, members[i]);
        await cluster.ExpectAsync(hasItem: true, members);
    });

    [Theory, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.IsStored))]
    public void Data_that_is_not_stored_is_gone_after_a_restart(string type) => Deployment.Run(type, 1, static async cluster =>
    {
        var member = (await cluster.FillAsync(new() { IsStored = false }))[0];
        await member.Node.DisposeAsync();
        await cluster.ExpectAsync(hasItem: false, await cluster.StartAsync(restartOf: member));
    });

    [Theory, Slow, MemberData(nameof(Types))]
    public void Data_survives_a_rolling_update_to_empty_disks(string type) => Deployment.Run(type, 3, static async cluster =>
    {
        var members = await cluster.FillAsync();
        for (var i = 0; i < members.Length; i++)
        {
            var next = await cluster.StartAsync();
            await cluster.UntilAsync(() => next.IsReady);
            await members[i].Node.DisposeAsync();
            members[i] = next;
        }

        await cluster.ExpectAsync(hasItem: true, members);
    });

    [Theory, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.Role))]
    public void A_learner_writes_but_never_leads(string type) => Deployment.Run(type, 1, static async cluster =>
    {
        var learner = await cluster.StartAsync(new() { Role = GroupRole.Learner });
        await cluster.StayOfflineAsync(learner);
        var voter = await cluster.StartAsync();
        await cluster.ExpectAsync(hasItem: false, voter, learner);
        await learner.Handle.WriteAsync();
        await cluster.ExpectAsync(hasItem: true, voter, learner);
        await voter.Node.DisposeAsync();
        await cluster.StayOfflineAsync(learner);
    });

    [Theory, Slow, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.Tickets))]
    public void A_node_gets_the_data_only_with_a_ticket(string type) => Deployment.Run(type, 1, static async cluster =>
    {
        await cluster.FillAsync(WithTickets, Ticket);
        var other = await cluster.StartAsync(WithTickets);
        await cluster.StayOfflineAsync(other);
        Assert.True(other.Status.LogPosition.Index.IsZero && !other.IsReady);
        other.Node.Discovery.AddTicket(Ticket);
        await cluster.ExpectAsync(hasItem: true, other);
    });

    [Theory, Slow, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.Secret))]
    public void Joining_and_operating_need_the_secret(string type) => Deployment.Run(type, 1, static async cluster =>
    {
        var member = (await cluster.FillAsync(WithSecret))[0];
        await cluster.ExpectAsync(hasItem: true, await cluster.StartAsync(WithSecret));
        var other = await cluster.StartAsync(new() { Role = GroupRole.Learner });
        await cluster.StayOfflineAsync(other);
        var client = new ClusterClient(other.Node.Local, static report => GroupKey.FromName(report.Store, WithSecret.Secret));
        var report = Assert.Single(await client.ListGroupsAsync(member.Node.Local.Address, default));
        Assert.Contains("is reachable", await client.RecoverAsync(report, default));
        Assert.Contains("missing or wrong", await new ClusterClient(other.Node.Local, static _ => null).RecoverAsync(report, default));
        Assert.DoesNotContain($"{WithSecret.Secret}", $"{member.Group.Options}");
    });

    [Theory, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.AllowEmptyStart))]
    public void Added_tickets_suspend_a_node_unless_it_may_start_empty(string type) => Deployment.Run(type, 1, static async cluster =>
        await ChangeDefinitionAsync(cluster, WithTickets));

    [Theory, MemberData(nameof(Types))]
    public void An_added_secret_suspends_a_node_unless_it_may_start_empty(string type) => Deployment.Run(type, 1, static async cluster =>
        await ChangeDefinitionAsync(cluster, WithSecret));

    [Theory, Slow, MemberData(nameof(Types))]
    public void The_files_of_one_member_restore_a_lost_cluster(string type) => Deployment.Run(type, 3, static async cluster =>
    {
        var members = await cluster.FillAsync();
        await cluster.CrashAsync(members);
        var source = Restore(cluster, members);
        await cluster.ExpectAsync(hasItem: true, await cluster.StartAsync(restartOf: source), await cluster.StartAsync(), await cluster.StartAsync());
    });

    [Fact]
    public void A_sequence_skips_the_ids_that_a_restore_has_lost() => Deployment.Run("database", 3, static async cluster =>
    {
        var members = await cluster.FillAsync();
        await cluster.CrashAsync(members[0]);
        var lostId = await NextAsync(members[1]);
        await cluster.CrashAsync(members[1..]);
        members = [await cluster.StartAsync(restartOf: Restore(cluster, members)), await cluster.StartAsync(), await cluster.StartAsync()];
        await cluster.ExpectAsync(hasItem: true, members);
        var id = await NextAsync(members[1]);
        Assert.InRange(id, lostId + 1, 1L << 52);
        Assert.Equal(id + 1, await NextAsync(members[0]));

        static ValueTask<long> NextAsync(Member member)
        {
            var notes = (Notes)member.Handle.Owner;
            return notes.TransactAsync(t => t.Next(notes.Ids));
        }
    });

    [Theory, MemberData(nameof(Types))]
    public void A_write_makes_a_request_unsafe_to_repeat(string type) => Deployment.Run(type, 1, async cluster =>
    {
        CallerWrites.Track();
        var member = await cluster.StartAsync();
        await cluster.UntilAsync(() => member.Status.IsOnline && member.IsReady);
        Assert.False(CallerWrites.HasWritten);
        await member.Handle.WriteAsync();
        Assert.Equal(type != "locks", CallerWrites.HasWritten); // a failed request releases its locks
    });

    [Fact]
    public void Job_control_is_a_write_and_a_status_query_is_not() => Deployment.Run("work queue", 1, static async cluster =>
    {
        var queue = (WorkQueue<int>)(await cluster.FillAsync())[0].Handle.Owner;
        CallerWrites.Track();
        await queue.GetStatusAsync("job");
        Assert.False(CallerWrites.HasWritten);
        await queue.PauseAsync();
        Assert.True(CallerWrites.HasWritten);
    });

    [Theory, Slow, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.AffectsReadiness))]
    public void A_member_without_a_leader_is_unready_and_exports_its_copy(string type) => Deployment.Run(type, 2, static async cluster =>
    {
        var members = await cluster.FillAsync();
        var optional = await cluster.StartAsync(new() { AffectsReadiness = false });
        await cluster.ExpectAsync(hasItem: true, optional);
        await cluster.CrashAsync(members[1]);
        await cluster.UntilAsync(() => members[0].Status.Leader is null && !members[0].IsReady);
        await cluster.StayOfflineAsync(optional);
        Assert.True(optional.IsReady);
        await ExpectExportAsync(cluster, optional, members[0]);
    });

    [Theory, Slow, MemberData(nameof(Types))]
    public void A_fenced_member_exports_its_copy(string type) => Deployment.Run(type, 1, static async cluster =>
    {
        var older = (await cluster.FillAsync())[0];
        await cluster.CrashAsync(older);
        var younger = (await cluster.FillAsync())[0];
        older = await cluster.StartAsync(restartOf: older);
        await cluster.UntilAsync(() => younger.Status.Core.Conflict is { IsFenced: true } && !younger.IsReady);
        await ExpectExportAsync(cluster, older, younger);
    });

    [Theory, Slow, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.ElectionTimeout))]
    public void A_failover_waits_for_the_election_timeout(string type) => Deployment.Run(type, 3, static async cluster =>
    {
        var members = await cluster.FillAsync(new() { ElectionTimeout = TimeSpan.FromSeconds(20) });
        var followers = Array.FindAll(members, static member => !member.Status.IsLeader);
        await cluster.CrashAsync([.. members.Except(followers)]);
        var crashedAt = cluster.World.Time.GetTimestamp();
        await cluster.UntilAsync(() => followers.Any(static member => member.Status.IsLeader));
        Assert.InRange(cluster.World.Time.GetElapsedTime(crashedAt).TotalSeconds, 4, 60);
        await cluster.ExpectAsync(hasItem: true, followers);
    });

    [Theory, Slow, MemberData(nameof(Types)), Trait(Option, nameof(ReplicationOptions.QuorumHoldTime))]
    public void A_stopping_voter_holds_the_quorum(string type) => Deployment.Run(type, 2, static async cluster =>
    {
        var members = await cluster.FillAsync(new() { QuorumHoldTime = TimeSpan.FromSeconds(3) });
        var stopping = members[0].Node.DisposeAsync().AsTask();
        await cluster.World.DelayAsync(TimeSpan.FromSeconds(2));
        Assert.True(await members[1].Handle.HasItemAsync());
        Assert.False(stopping.IsCompleted);
        await stopping;
    });

    [Theory, MemberData(nameof(Types))]
    public void Handles_share_a_replica_until_the_last_is_disposed(string type) => Deployment.Run(type, 1, static async cluster =>
    {
        var member = (await cluster.FillAsync())[0];
        var second = cluster.Subject.Open(member.Node, new());
        await member.Handle.Owner.DisposeAsync();
        await member.Handle.Owner.DisposeAsync();
        Assert.True(await second.HasItemAsync());
        await second.Owner.DisposeAsync();
        Assert.Empty(member.Node.Groups.Drivers);
        await cluster.ExpectAsync(hasItem: true, new Member(member.Node, member.Key, member.Disk, cluster.Subject.Open(member.Node, new())));
    });

    /// <summary>The earlier definition must be found both on a peer and on the disk, and a rollback must find its data.</summary>
    private static async Task ChangeDefinitionAsync(Deployment cluster, ReplicationOptions changed)
    {
        var member = (await cluster.FillAsync())[0];
        foreach (var restartOf in (Member?[])[null, member])
        {
            var other = await cluster.StartAsync(changed, restartOf, Ticket);
            await cluster.UntilAsync(() => other.Status.Suspension?.Kind == SuspensionKind.DefinitionConflict && !other.IsReady);
            await other.Node.DisposeAsync();
            await member.Node.DisposeAsync();
        }

        member = await cluster.StartAsync(restartOf: member);
        await cluster.ExpectAsync(hasItem: true, member);
        await cluster.ExpectAsync(hasItem: false, await cluster.StartAsync(changed with { AllowEmptyStart = true }, ticket: Ticket));
    }

    private static Member Restore(Deployment cluster, Member[] members)
    {
        // 'mosaik group restore' takes these steps after it has unpacked the files.
        var (source, id) = (members[0], members[0].Group.GroupId);
        var files = source.Disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName).OpenDirectory($"{id}");
        var folder = new GroupDirectory(files, id, Assert.IsType<GroupFile>(GroupFile.Read(files)), members.Length);
        var journal = folder.Open(new InMemoryLogStore(), mayQuarantine: false, cluster.Random, new SegmentSizes());
        using (journal.Files)
        {
            folder.StartHistory(journal, isRestore: true, cluster.Random, cluster.World.Time.GetUtcNow());
            GroupDirectory.Recover(journal, source.Key.PeerId);
        }

        return source;
    }

    private static async Task ExpectExportAsync(Deployment cluster, Member tool, Member source)
    {
        var client = new ClusterClient(tool.Node.Local, static _ => null);
        var table = source.Handle.Owner is Notes ? "notes" : ""; // a database exports one table at a time
        var (_, items, refusal) = await client.ExportAsync(Assert.Single(await client.ListGroupsAsync(source.Node.Local.Address, default)), default, table);
        Assert.Equal(cluster.Subject.Has(Feature.Export) ? (1, false) : (0, true), (items.Count, refusal is not null));
    }

    private sealed class Validator : ITicketValidator
    {
        public TicketClass Class => "staff";

        public UniqueId Signature => UniqueId.From("staff");

        public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration)
        {
            expiration = Expiration.Never;
            return ticket is [1];
        }
    }
}
