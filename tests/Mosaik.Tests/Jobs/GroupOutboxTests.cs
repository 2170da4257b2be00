using System.Diagnostics;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Jobs.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;
using Book = Mosaik.Groups.Group<string, Mosaik.Groups.Unit, int, int>;

namespace Mosaik.Tests.Jobs;

/// <summary>The jobs of a state machine, on complete nodes in virtual time. This part covers delivery, limits and mistakes.</summary>
public sealed partial class GroupOutboxTests : IDisposable
{
    private static readonly GroupKey Key = GroupKey.FromGroupName("book");

    // Such a queue holds only a few jobs, so the others wait in the outbox until a worker starts.
    private static readonly WorkQueueOptions SmallQueue = new() { MaxBytes = 3000 };

    private readonly SimulatedWorld _world = new();
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private readonly List<string> _handled = [];

    public void Dispose()
    {
        _world.Dispose();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData(1, false), InlineData(3, false), InlineData(3, true)]
    public void The_first_commands_of_a_new_group_enqueue_their_jobs_once_and_in_order(int replicas, bool hasHeaders) => _world.Run(async () =>
    {
        var options = new GroupOptions { RepeatableCalls = hasHeaders, AgreesOnTime = hasHeaders, WatchCapacity = 100 };
        var members = await StartAsync(replicas, static () => new TypedPublisher(), options: options);
        var book = members[^1].Book;
        Process(members[0].Queue);
        await book.When.Online();
        var replies = await Task.WhenAll(Numbers(0, 20).Select(command => book.ExecuteAsync(command).AsTask()));
        await WaitAsync(0.5);
        Assert.Equal(21, (await book.ExecuteAsync("20")).Reply);
        await WaitAsync(0.5);
        Assert.Equal(Enumerable.Range(1, 20), replies.Select(static reply => reply.Reply));
        Assert.Equal(Numbers(0, 21), _handled);
        Assert.Equal(Numbers(0, 21), await book.WatchAsync().Take(21).Select(static change => change.Command ?? "a gap").ToArrayAsync());
        Assert.All(members, static member => Assert.Equal(0, member.Book.Driver.Context.Outbox?.Bytes));
    });

    [Fact]
    public void A_repeated_call_enqueues_nothing() => _world.Run(async () =>
    {
        var (_, queue, book) = (await StartAsync(1, static () => new TypedPublisher(), options: new() { RepeatableCalls = true }))[0];
        Process(queue);
        await book.ExecuteOnceAsync("0", UniqueId.From("order"));
        await Assert.ThrowsAsync<GroupOfflineException<string>>(async () => await book.ExecuteOnceAsync("0", UniqueId.From("order")));
        await WaitAsync(2);
        Assert.Equal(["0"], _handled);
    });

    [Theory]
    [InlineData("typed"), InlineData("handwritten"), InlineData("log")]
    public void Waiting_jobs_survive_the_replacement_of_all_members(string snapshots) => _world.Run(async () =>
    {
        Func<CommandCounter> create = () => snapshots switch { "typed" => new TypedPublisher(), "log" => new Publisher(), _ => new HandwrittenPublisher() };
        var members = await StartAsync(3, create, SmallQueue);
        for (var i = 0; i < 3; i++)
        {
            await members[i].Book.ExecuteManyAsync(Numbers(30 * i, 30), new CallOptions());
            await members[i].Node.DisposeAsync();
            members[i] = await JoinAsync(new() { Replicas = 3 }, create, SmallQueue);
            await members[i].Book.When.RosterComplete();
            await members[i].Queue.When.RosterComplete();
        }

        Process(members[0].Queue);
        await WaitAsync(40);
        Assert.Equal(Numbers(0, 90), _handled);
        Assert.Equal(90, (await members[1].Book.QueryAsync(default)).Result);
    });

    [Fact]
    public void A_follower_forwards_the_jobs_if_the_leader_cannot() => _world.Run(async () =>
    {
        var members = await StartAsync(3, static () => new TypedPublisher());
        await members[0].Book.ExecuteAsync("0", new CallOptions());
        await WaitAsync(1);
        await Array.Find(members, static member => member.Book.IsLeader)!.Queue.DisposeAsync(); // the command has committed, so there is a leader
        var follower = members.First(static member => !member.Book.IsLeader);
        Process(follower.Queue);
        await follower.Book.ExecuteManyAsync(Numbers(1, 600));
        await WaitAsync(30);
        Assert.Equal(Numbers(0, 601), _handled);
    });

    [Fact]
    public void An_absent_reader_is_reported_and_finally_stops_the_commands() => _world.Run(async () =>
    {
        var (node, queue, book) = await JoinAsync(new() { Replicas = 1, MemoryQuota = "4MiB" }, static () => new HandwrittenPublisher(), new() { MaxBytes = 400_000 });
        var committed = 0;
        var error = await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            for (; committed < 100; committed++)
                await book.ExecuteAsync(new string('x', 100_000), new CallOptions());
        });
        Assert.Contains("Start the workers of \"trades\"", error.Message, StringComparison.Ordinal);
        await WaitAsync(35);
        Assert.Contains("outbox-stuck", GetFindings(node));

        Process(queue);
        await WaitAsync(60);
        await book.ExecuteAsync("last");
        await WaitAsync(1);
        Assert.Equal(committed + 1, _handled.Count);
        Assert.DoesNotContain("outbox-stuck", GetFindings(node));
    });

    [Fact]
    public void Job_control_finds_and_cancels_a_job_in_the_outbox() => _world.Run(async () =>
    {
        var members = await StartAsync(
            3, static () => new TypedPublisher { OnApply = static (command, context) => context.Enqueue("trades", command, new() { Id = command, Key = "all" }) },
            new() { MaxBytes = 12_000 });
        await members[0].Book.ExecuteManyAsync(Numbers(0, 40), new CallOptions());
        for (var i = 0; i < 3; i++)
            Assert.True(await members[i].Queue.CancelAsync($"{39 - i}"));
        Assert.Equal(JobState.Waiting, (await members[1].Queue.GetStatusAsync("36"))?.State);
        Process(members[0].Queue);
        await WaitAsync(30);
        Assert.Equal(Numbers(0, 37), _handled);
    });

    [Fact]
    public void The_trace_of_a_command_leads_to_its_job() => _world.Run(async () =>
    {
        var members = await StartAsync(3, static () => new TypedPublisher());
        await members[0].Book.ExecuteAsync("0", new CallOptions());
        using var request = new Activity("POST /orders").AddBaggage("tenant", "acme").Start();
        await members[1].Book.ExecuteAsync("1", new CallOptions());
        request.Stop();
        await WaitAsync(1);
        var jobs = members[2].Queue.Driver.Read(static replica => replica.Groups.SelectMany(static group => group.GetLists(JobState.Waiting))
            .SelectMany(static list => list).OrderBy(static job => job.Number).ToList());
        Assert.Equal([null, request.Id], jobs.Select(static job => JobBody.ToStringOrNull(new JobBody(job.Body).TraceParent)));
        Assert.Contains("tenant:acme", JobBody.ToStringOrNull(new JobBody(jobs[1].Body).TraceState), StringComparison.Ordinal);
    });

    [Fact]
    public void Joining_needs_a_quorum_and_a_replica_of_each_queue() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("exchange", new() { Replicas = 1 });
        Assert.Contains("Call AddWorkQueue", Refuse(new()), StringComparison.Ordinal);
        await using (node.Jobs.WorkQueue<string>("trades", new() { Role = GroupRole.Client }))
            Assert.Contains("must not be Client", Refuse(new()), StringComparison.Ordinal);
        node.Jobs.WorkQueue<string>("trades");
        Assert.Contains("Rust nodes cannot join", Refuse(new() { Safety = Safety.Available }), StringComparison.Ordinal);

        string Refuse(GroupOptions options) => Assert.Throws<MosaikConfigurationException>(() => node.Groups.Join(Key, new TypedPublisher(), options)).Message;
    });

    [Fact]
    public void A_bad_job_throws_in_Apply_on_every_member_and_enqueues_nothing() => _world.Run(async () =>
    {
        List<string> errors = [];
        ApplyContext kept = default;
        var members = await StartAsync(3, () => new Publisher
        {
            OnApply = (command, context) =>
            {
                kept = context;
                errors.Add($"{Record.Exception(() => context.Enqueue("tardes", command))?.GetType().Name}"
                    + $" {Record.Exception(() => context.Enqueue("trades", 1))?.GetType().Name}"
                    + $" {Record.Exception(() => context.Enqueue("trades", new string('x', 1 << 20)))?.GetType().Name}");
                context.Enqueue("trades", command);
            },
        });
        Process(members[0].Queue);
        await members[0].Book.ExecuteAsync("0", new CallOptions());
        await WaitAsync(2);
        Assert.Equal(Enumerable.Repeat("InvalidOperationException ArgumentException DatumTooLargeException", 3), errors);
        Assert.Throws<InvalidOperationException>(() => kept.Enqueue("trades", "late"));
        Assert.Equal(["0"], _handled);
    });

    [Theory, InlineData("tardes", 1), InlineData("trades", 0), InlineData("trades", 1 << 20)]
    public void A_bad_job_stops_the_group_with_its_queue_and_the_remedy(string queue, int length) => _world.Run(async () =>
    {
        object payload = length == 0 ? 1 : new string('x', length);
        var book = (await StartAsync(1, () => new Publisher { OnApply = (_, context) => context.Enqueue(queue, payload) }))[0].Book;
        var error = await Assert.ThrowsAsync<GroupTerminatedException>(async () => await book.ExecuteAsync("0", new CallOptions()));
        Assert.Matches($"work queue \"{queue}\".*until you deploy a corrected release", error.ToString());
    });

    [Fact]
    public void Any_string_of_a_caller_is_an_ordering_key() => _world.Run(async () =>
    {
        string[] keys = ["", new string('x', 513), new string('x', 514), "\ud800"];
        var (_, queue, book) = await JoinAsync(new() { Replicas = 1 }, () => new Publisher
        {
            OnApply = (command, context) => context.Enqueue("trades", command, new() { Key = keys[command[0] - '0'] }),
        });
        await book.ExecuteManyAsync(["0 first", "1 first", "2 first", "3 first", "0 second", "1 second", "2 second", "3 second"], new CallOptions());
        _ = queue.ProcessAsync(
            (job, _) =>
            {
                _handled.Add(job.Value);
                return WaitAsync(5);
            },
            new WorkerOptions { Concurrency = 8 });
        await WaitAsync(3);
        Assert.Equal(["0 first", "1 first", "2 first", "3 first"], _handled.Order(StringComparer.Ordinal));
        await WaitAsync(10);
        Assert.Equal(8, _handled.Count);
    });

    [Fact]
    public void A_state_machine_that_declares_no_queue_fails_with_the_remedy() => _world.Run(async () =>
    {
        static CommandCounter Create() => new TypedCommandCounter { OnApply = static (command, context) => context.Enqueue("trades", command) };
        var book = (await StartAsync(1, Create))[0].Book;
        var error = await Assert.ThrowsAsync<GroupTerminatedException>(async () => await book.ExecuteAsync("0", new CallOptions()));
        Assert.Contains("Implement IJobPublisher", error.ToString(), StringComparison.Ordinal);
        var assertion = Assert.Throws<InvalidOperationException>(static () => StateMachineAssert.Replicates(Create, ["0"]));
        Assert.Contains("Implement IJobPublisher", assertion.Message, StringComparison.Ordinal);
    });

    [Fact]
    public void The_test_kit_compares_the_jobs_of_two_replicas()
    {
        Assert.Equal(1, new TypedPublisher().Apply("0", default));
        StateMachineAssert.Replicates(static () => new TypedPublisher(), Numbers(0, 20));
        var error = Assert.Throws<InvalidOperationException>(static () => StateMachineAssert.Replicates(
            static () => new TypedPublisher { OnApply = static (_, context) => context.Enqueue("trades", $"{Guid.NewGuid()}") }, ["0"]));
        Assert.Contains("in the jobs", error.Message, StringComparison.Ordinal);
    }

    private static string[] Numbers(int first, int count) => [.. Enumerable.Range(first, count).Select(static number => $"{number}")];

    private static IEnumerable<string> GetFindings(Network node) => node.Local.Findings.GetFindings().Select(static finding => finding.Code);

    private Task<Member[]> StartAsync(int replicas, Func<CommandCounter> create, WorkQueueOptions? queue = null, GroupOptions? options = null) =>
        Task.WhenAll(Enumerable.Range(0, replicas).Select(_ => JoinAsync(new() { Replicas = replicas }, create, queue, options)));

    private async Task<Member> JoinAsync(NetworkOptions settings, Func<CommandCounter> create, WorkQueueOptions? queue = null, GroupOptions? options = null)
    {
        var node = await _world.StartAsync("exchange", settings);
        var trades = node.Jobs.WorkQueue<string>("trades", queue);
        foreach (var name in (create() as IJobPublisher)?.WorkQueues.Skip(1) ?? [])
            node.Jobs.WorkQueue<string>(name);
        return new(node, trades, node.Groups.Join<string, Unit, int, int>(Key, create, options));
    }

    private void Process(WorkQueue<string> queue) => _ = queue.ProcessAsync((job, _) =>
    {
        _handled.Add(job.Value);
        return Task.CompletedTask;
    });

    private Task WaitAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private sealed record Member(Network Node, WorkQueue<string> Queue, Book Book);
}
