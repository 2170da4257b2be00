using System.Net;
using Mosaik.Collections;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Networking;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Jobs;

/// <summary>Clients of a work queue, on complete nodes in virtual time.</summary>
public sealed partial class QueueClientTests : IDisposable
{
    private readonly SimulatedWorld _world = new(seed: 101)
    {
        CompleteOptions = static options => options.Allow == Allowances.OpenNetwork ? options : ProtocolNode.Configure(options), // a client needs no other allowance
    };
    private readonly List<Network> _members = [];
    private readonly List<WorkQueue<string>> _queues = [];

    private DateTimeOffset Now => _world.Time.GetUtcNow();

    private long Backlog => _queues[0].GetStatistics().ConsumerGroups.Sum(static group => group.Waiting + group.Delayed);

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_client_needs_no_settings_joins_no_group_and_disconnects_when_idle() => _world.Run(async () =>
    {
        await StartMembersAsync();
        for (var i = 0; i < 10; i++)
            await _queues[0].EnqueueAsync(new string('x', 50_000));
        var node = await _world.StartAsync("jobs", NetworkOptions.SafeDefaults with { Allow = Allowances.OpenNetwork });
        await PassAsync(10);
        var connectionCount = CountInboundConnections();
        var client = node.Jobs.WorkQueue<string>("jobs", new() { Role = GroupRole.Client });

        Assert.True(await client.EnqueueAsync("one"));
        Assert.Equal(connectionCount + 1, CountInboundConnections());
        await PassAsync(6);

        Assert.Equal((11L, connectionCount), (Backlog, CountInboundConnections()));
        Assert.Empty(node.Groups.Drivers);
        Assert.True(client.When.Online().IsMet && node.CheckReadiness().IsReady);
        Assert.True(await node.Jobs.WorkQueue<string>("jobs").EnqueueAsync("two"));
        Assert.Equal(2, _queues[0].Driver.Read(static replica => replica.FeatureLevel));

        int CountInboundConnections() => _members.Sum(static member => member.Local.Router.ActiveConnectionCount);
    });

    [Fact]
    public void Job_options_status_cancellation_and_waiting_work_as_on_a_member() => _world.Run(async () =>
    {
        await StartMembersAsync();
        var (_, client) = await StartClientAsync();
        var options = new JobOptions { Id = "a", Key = "k", Delay = TimeSpan.FromSeconds(3), Headers = new Dictionary<string, string>(StringComparer.Ordinal) { ["tenant"] = "7" } };
        Assert.True(await client.EnqueueAsync("old", options));
        Assert.False(await client.EnqueueAsync("duplicate", options));
        Assert.True(await client.EnqueueAsync("new", options with { IfExists = JobConflict.Replace }));
        Assert.True(await client.EnqueueAsync("canceled", options with { Id = "b" }));
        var seen = Collect();

        var status = await client.GetStatusAsync("a");
        Assert.Equal((JobState.Delayed, "a", "k", "7"), (status?.State, status?.Id, status?.Key, status?.Headers["tenant"]));
        Assert.Equal((true, false), (await client.CancelAsync("b"), await client.CancelAsync("b")));
        Assert.Equal(JobState.Completed, (await client.WaitAsync("a"))?.State);
        Assert.Null(await client.WaitAsync("unknown"));
        Assert.Equal(["new"], seen);
    });

    [Fact]
    public void A_lost_reply_neither_duplicates_a_job_nor_reports_it_as_a_duplicate() => _world.Run(async () =>
    {
        await StartMembersAsync();
        var (node, client) = await StartClientAsync(new() { DeduplicationWindow = TimeSpan.Zero });
        var seen = Collect();
        await client.When.Online();
        foreach (var options in (JobOptions?[])[null, new() { Id = "a" }])
        {
            _members.ForEach(member => _world.Links.Block(AddressOf(member), AddressOf(node)));
            var call = client.EnqueueAsync(options?.Id ?? "plain", options).AsTask();
            await PassAsync(3);
            Assert.True(!call.IsCompleted && seen[^1] == (options?.Id ?? "plain"));
            _world.Heal();
            Assert.True(await call);
        }

        await PassAsync(1);
        Assert.Equal(["plain", "a"], seen);
    });

    [Theory, Slow]
    [InlineData(0, "crash"), InlineData(1, "crash"), InlineData(2, "crash"), InlineData(0, "stop"), InlineData(1, "kill"), InlineData(2, "isolate")]
    public void Jobs_arrive_once_and_in_order_although_a_member_fails(int victim, string fault) => _world.Run(async () =>
    {
        await StartMembersAsync();
        List<WorkQueue<string>> clients = [];
        for (var i = 0; i < 4; i++)
            clients.Add((await StartClientAsync()).Queue);
        List<Task<bool>> calls = [];
        for (var i = 0; i < 40; i++)
        {
            calls.AddRange(clients.Select((client, n) => client.EnqueueAsync($"{n}/{i:D2}").AsTask()));
            await PassAsync(i == 0 ? 0.1 : 0.001);
            if (i == 20)
                Fail(_members[victim]);
        }

        var failedAt = Now;
        Assert.All(await Task.WhenAll(calls), Assert.True);
        Assert.InRange((Now - failedAt).TotalSeconds, 0, 4);
        _queues.RemoveAt(victim);
        var seen = Collect();
        await PassAsync(3);

        Assert.Equal(160, seen.Distinct(StringComparer.Ordinal).Count());
        Assert.Equal(160, seen.Count);
        Assert.All(seen.GroupBy(static job => job[0]), static jobs => Assert.Equal(jobs.Order(StringComparer.Ordinal), jobs));

        void Fail(Network member)
        {
            if (fault == "stop")
                _ = member.DisposeAsync().AsTask();
            else if (fault == "isolate")
                _world.Isolate(member);
            else if (fault == "kill")
                _world.Kill(member);
            else
                _world.Crash(member);
        }
    });

    [Theory, InlineData(true), InlineData(false)]
    public void Disposal_sends_the_jobs_that_were_not_awaited(bool disposesHandle) => _world.Run(async () =>
    {
        await StartMembersAsync();
        var (node, client) = await StartClientAsync();
        var calls = Enumerable.Range(0, 1500).Select(i => client.EnqueueAsync($"{i}").AsTask()).ToList();
        await (disposesHandle ? client.DisposeAsync() : node.DisposeAsync());

        Assert.All(await Task.WhenAll(calls), Assert.True);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.EnqueueAsync("late").AsTask());
        await PassAsync(1);
        Assert.Equal(1500, Backlog);
    });

    [Fact]
    public void A_client_waits_for_members_that_start_later_and_says_what_is_missing() => _world.Run(async () =>
    {
        var (node, client) = await StartClientAsync();
        var error = await Assert.ThrowsAnyAsync<GroupOfflineException>(() => client.EnqueueAsync("early").AsTask());
        Assert.Equal(OfflineOutcome.NotSubmitted, error.Outcome);
        Assert.Contains("no running voter announces", error.Message, StringComparison.Ordinal);
        Assert.Contains("no running voter announces", client.When.Online().WaitReason, StringComparison.Ordinal);
        Assert.False(node.CheckReadiness().IsReady);

        var call = client.EnqueueAsync("job");
        await StartMembersAsync(new() { ConsumerGroups = ["mail", "audit"] });
        Assert.True(await call);
        await PassAsync(1);
        Assert.Equal(2, Backlog); // one copy for each of the members' consumer groups
        Assert.True(node.CheckReadiness().IsReady);
    });

    [Fact]
    public void Without_a_quorum_a_call_fails_in_time_and_the_client_recovers() => _world.Run(async () =>
    {
        await StartMembersAsync();
        var (node, client) = await StartClientAsync();
        await client.EnqueueAsync("job", new() { Id = "a" });
        _members[1..].ForEach(member => _world.Isolate(member));
        await PassAsync(10);

        var (wait, startedAt) = (client.WaitAsync("a").AsTask(), Now);
        Assert.Equal(OfflineOutcome.NotSubmitted, (await Assert.ThrowsAnyAsync<GroupOfflineException>(() => client.EnqueueAsync("no").AsTask())).Outcome);
        await Assert.ThrowsAnyAsync<GroupOfflineException>(() => wait);
        Assert.InRange((Now - startedAt).TotalSeconds, 15, 17);
        await PassAsync(10);
        Assert.False(node.CheckReadiness().IsReady);

        _world.Heal();
        await client.When.Online();
        Assert.True(await client.EnqueueAsync("yes"));
    });

    [Fact]
    public void The_limit_of_the_members_holds_and_waiting_jobs_block_no_cancellation() => _world.Run(async () =>
    {
        await StartMembersAsync(new() { MaxBytes = 2000 });
        var (_, client) = await StartClientAsync();
        var payload = new string('x', 1000);
        await client.EnqueueAsync(payload, new() { Id = "a" });

        var startedAt = Now;
        await Assert.ThrowsAsync<WorkQueueFullException>(() => client.EnqueueAsync(new string('x', 3000)).AsTask());
        Assert.InRange((Now - startedAt).TotalSeconds, 0, 1);
        var error = await Assert.ThrowsAsync<WorkQueueFullException>(() => client.EnqueueAsync(payload).AsTask());
        Assert.Contains("of 2,000 bytes", error.Message, StringComparison.Ordinal);
        Assert.InRange((Now - startedAt).TotalSeconds, 15, 17);

        var call = client.EnqueueAsync(payload);
        await PassAsync(2);
        Assert.True(await client.CancelAsync("a"));
        Assert.True(await call);
    });

    [Fact]
    public void The_quota_of_the_voters_holds_and_that_of_the_client_is_irrelevant() => _world.Run(async () =>
    {
        await StartMembersAsync(node: new() { MemoryQuota = "8MiB" });
        var (_, client) = await StartClientAsync(node: new() { MemoryQuota = "1MiB" });
        var (payload, others) = (new string('x', 500_000), _members.ConvertAll(static member => member.Jobs.WorkQueue<string>("other")));
        await others[0].When.Online();
        for (var i = 0; i < 8; i++)
            await others[0].EnqueueAsync(payload);

        await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            for (var i = 0; i < 10; i++)
                await client.EnqueueAsync(payload);
        });
        Assert.InRange(Backlog, 3, 9);
    });

    [Fact]
    public void Calls_beyond_the_buffer_fail_immediately() => _world.Run(async () =>
    {
        var (_, client) = await StartClientAsync(new() { MaxBytes = 2_000_000 });
        var payload = new string('x', 1_000_000);
        var calls = Enumerable.Range(0, 17).Select(_ => client.EnqueueAsync(payload).AsTask()).ToList();

        var error = await Assert.ThrowsAsync<WorkQueueFullException>(() => calls[^1]);
        Assert.Contains("limit the number of concurrent calls", error.Message, StringComparison.Ordinal);
        await Assert.ThrowsAnyAsync<GroupOfflineException>(() => Task.WhenAll(calls[..^1]));
    });

    [Fact]
    public void Members_that_reject_the_protocol_are_skipped() => _world.Run(async () =>
    {
        await StartMembersAsync();
        _members[1..].ForEach(static member => member.Local.Router.Remove(WireProtocol.QueueClients));
        Assert.True(await (await StartClientAsync()).Queue.EnqueueAsync("job"));
    });

    [Fact]
    public void A_client_needs_the_secret_the_validators_and_a_ticket() => _world.Run(async () =>
    {
        var validator = new Validator();
        var options = new WorkQueueOptions { Secret = UniqueId.From("secret"), Tickets = [validator], WriteTimeout = TimeSpan.FromSeconds(3) };
        var ticket = new Ticket(validator.Class, "valid"u8.ToArray());
        await StartMembersAsync(options, node => node.Discovery.AddTicket(ticket));

        var (stranger, withoutSecret) = await StartClientAsync(options with { Secret = null });
        stranger.Discovery.AddTicket(ticket);
        await Assert.ThrowsAnyAsync<GroupOfflineException>(() => withoutSecret.EnqueueAsync("no").AsTask());
        await FailsAtOnceAsync<MosaikConfigurationException>((await StartClientAsync(options with { Tickets = [] })).Queue);

        var (node, client) = await StartClientAsync(options);
        Assert.Equal(OfflineReason.Unauthorized, (await FailsAtOnceAsync<GroupOfflineException>(client)).Reason);
        node.Discovery.AddTicket(ticket);
        Assert.True(await client.EnqueueAsync("yes"));
        node.Discovery.RemoveTicketsOf(validator.Class);
        await PassAsync(3);
        Assert.Equal(OfflineReason.Unauthorized, (await FailsAtOnceAsync<GroupOfflineException>(client)).Reason);
        Assert.Equal(1, Backlog);
    });

    [Fact]
    public void A_member_closes_a_link_without_a_proof_of_the_secret() => _world.Run(async () =>
    {
        await StartMembersAsync(new() { Secret = UniqueId.From("secret") });
        var node = await _world.StartAsync("jobs");
        await PassAsync(1);
        await using var link = await node.Local.OpenLinkAsync(WireProtocol.QueueClients, _members[0].Local.Address, default, default);
        var hello = new Mosaik.Jobs.Protocol.Clients.ClientHello(_queues[0].Driver.Group.Id.AsSpan().ToArray(), new byte[32], [], "json", []);
        await link.SendRawAsync(Postcard.PostcardSerializer.Default.Encode(hello), CancellationToken.None);

        var error = await Assert.ThrowsAsync<LinkException>(() => link.ReceiveAsync(CancellationToken.None).AsTask());
        Assert.Equal(CloseCode.InvalidProof, error.RemoteCode);
    });

    [Fact]
    public void A_client_needs_the_format_and_the_cluster_of_the_members() => _world.Run(async () =>
    {
        await StartMembersAsync();
        await PassAsync(2);
        var error = await FailsAtOnceAsync<MosaikConfigurationException>((await StartClientAsync(new() { Format = DatumFormat.Postcard })).Queue);
        Assert.Contains("same Format", error.Message, StringComparison.Ordinal);

        error = await FailsAtOnceAsync<MosaikConfigurationException>((await StartClientAsync(node: new() { ClusterId = $"{Guid.AllBitsSet}" })).Queue);
        Assert.Contains("ClusterId", error.Message, StringComparison.Ordinal);
        Assert.True(await (await StartClientAsync(node: new() { ClusterId = $"{_members[0].Groups.Context.Cluster.Id}" })).Queue.EnqueueAsync("yes"));
    });

    [Fact]
    public void Everything_that_needs_a_replica_fails_immediately() => _world.Run(async () =>
    {
        var (node, client) = await StartClientAsync(node: new() { Replicas = 1 });
        var table = node.Collections.Table<int, int>("orders");
        Func<Task>[] calls =
        [
            () => client.ProcessAsync(static (_, _) => Task.CompletedTask),
            () => Task.FromResult(client.GetStatistics()),
            () => client.PauseAsync().AsTask(),
            () => client.SetScheduleAsync("nightly", "0 3 * * *", "job").AsTask(),
            () => client.When.IsLeader().WaitAsync().AsTask(),
            () => table.TransactAsync(t => t.Enqueue(client, "job")).AsTask(),
        ];
        foreach (var call in calls)
            Assert.Contains("Learner or Voter", (await Assert.ThrowsAsync<InvalidOperationException>(call)).Message, StringComparison.Ordinal);
        Assert.Throws<MosaikConfigurationException>(() => node.Jobs.WorkQueue<string>("jobs", new()));
        Assert.Throws<MosaikConfigurationException>(() => node.Jobs.WorkQueue<int>("jobs"));
    });

    [Theory, InlineData(null), InlineData(3)]
    public void Only_a_work_queue_accepts_the_role(int? replicas) => _world.Run(async () =>
    {
        var node = await _world.StartAsync("jobs", new() { Replicas = replicas });
        Func<object>[] openers =
        [
            () => node.Collections.Map<int, int>("map", new() { Role = GroupRole.Client }),
            () => node.Collections.MapReader<int, int>("map", new() { Role = GroupRole.Client }),
            () => node.Collections.Table<int, int>("table", new() { Role = GroupRole.Client }),
            () => node.Collections.Database("main", static schema => new Shop(schema), new() { Role = GroupRole.Client }),
            () => node.Groups.Join(GroupKey.FromGroupName("group"), new GroupOptions { Role = GroupRole.Client }),
        ];
        Assert.All(openers, static open => Assert.Contains("call a function", Assert.Throws<MosaikConfigurationException>(open).Message, StringComparison.Ordinal));
    });

    private static IPAddress AddressOf(Network node) => node.Local.Endpoint.LocalAddresses[0].Address;

    private Task PassAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task<T> FailsAtOnceAsync<T>(WorkQueue<string> client)
        where T : Exception
    {
        var startedAt = Now;
        var error = await Assert.ThrowsAnyAsync<T>(() => client.EnqueueAsync("no").AsTask());
        Assert.InRange((Now - startedAt).TotalSeconds, 0, 1);
        return error;
    }

    private List<string> Collect()
    {
        List<string> seen = [];
        _ = _queues[0].ProcessAsync((job, _) =>
        {
            seen.Add(job.Value);
            return Task.CompletedTask;
        });
        return seen;
    }

    private async Task StartMembersAsync(WorkQueueOptions? options = null, Action<Network>? prepare = null, NetworkOptions? node = null)
    {
        for (var i = 0; i < 3; i++)
        {
            _members.Add(await _world.StartAsync("jobs", (node ?? new()) with { Replicas = 3 }));
            prepare?.Invoke(_members[i]);
            _queues.Add(_members[i].Jobs.WorkQueue<string>("jobs", options));
        }

        foreach (var queue in _queues)
            await queue.When.Online();
    }

    private async Task<(Network Node, WorkQueue<string> Queue)> StartClientAsync(WorkQueueOptions? options = null, NetworkOptions? node = null)
    {
        var network = await _world.StartAsync("jobs", node);
        return (network, network.Jobs.WorkQueue<string>("jobs", (options ?? new()) with { Role = GroupRole.Client }));
    }

    private sealed class Shop(DatabaseSchema schema) : Database(schema);

    private sealed class Validator : ITicketValidator
    {
        public TicketClass Class => "staff";

        public UniqueId Signature => UniqueId.From("staff");

        public bool TryValidate(ReadOnlySpan<byte> ticket, PeerEntry peer, out Expiration expiration)
        {
            expiration = Expiration.Never;
            return ticket.SequenceEqual("valid"u8);
        }
    }
}
