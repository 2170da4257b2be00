using Microsoft.Extensions.DependencyInjection;
using Mosaik.AspNetCore.RateLimits.Protocol;
using Mosaik.Collections;
using Mosaik.DistributedLock;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Orleans;
using Mosaik.Orleans.Driver;
using Mosaik.Orleans.Protocol;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Mosaik.Integrations.Tests.Conformance;

/// <summary>A behavior that some data types lack.</summary>
internal enum Feature
{
    Export,
    Available,
}

/// <summary>A data type under test, with the reason for each feature that it lacks. Caches are absent, because they have no group.</summary>
internal sealed record Subject(Func<Network, ReplicationOptions, Handle> Open, params (Feature Feature, string Reason)[] Gaps)
{
    private const string Name = "data";

    private static readonly (Feature, string) Quorum = (Feature.Available, "Its decisions cannot be merged after a network partition.");
    private static readonly (Feature, string) Transient = (Feature.Export, "Its state describes running processes or expires, so no import could use it.");

    public static IReadOnlyDictionary<string, Subject> All { get; } = new OrderedDictionary<string, Subject>
    {
        ["map"] = Collection(static (c, o) => c.Map<int, int>(Name, o), static async map => await map.SetAsync(1, 1)),
        ["set"] = Collection(static (c, o) => c.Set<int>(Name, o), static async set => await set.AddAsync(1)),
        ["vec"] = Collection(static (c, o) => c.Vec<int>(Name, o), static async vec => await vec.PushBackAsync(1)),
        ["register"] = Collection(static (c, o) => c.Register<int>(Name, o), static async register => await register.WriteAsync(1)),
        ["once"] = Collection(static (c, o) => c.Once<int>(Name, o), static async once => await once.WriteAsync(1)),
        ["priority queue"] = Collection(static (c, o) => c.PriorityQueue<int, int, int>(Name, options: o), static async queue => await queue.SetAsync(1, 1, 1)),
        ["table"] = Collection(static (c, o) => c.Table<int, int>(Name, o), static async table => await table.SetAsync(1, 1)) with { Gaps = [Quorum] },
        ["database"] = new(OpenDatabase, Quorum),
        ["work queue"] = new(OpenQueue, Quorum),
        ["locks"] = new(OpenLocks, Quorum, Transient),
        ["rate limits"] = new(OpenRateLimits, Transient),
        ["membership"] = new(OpenMembership, Quorum, Transient),
        ["grain storage"] = new(OpenGrainState, Quorum),
        ["reminders"] = new(OpenReminders, Quorum),
        ["counter"] = new(OpenCounter, Quorum),
    };

    public bool Has(Feature feature) => !Array.Exists(Gaps, gap => gap.Feature == feature);

    private static Subject Collection<T>(Func<NetworkCollections, CollectionOptions, T> open, Func<T, Task> write)
        where T : CollectionReader => new((node, options) => HandleOf(open(node.Collections, new CollectionOptions(options)), write));

    private static Handle HandleOf<T>(T collection, Func<T, Task> write)
        where T : CollectionReader => new(collection, () => write(collection), async () =>
        {
            await collection.CatchUpAsync();
            return collection.Count == 1;
        });

    private static Handle OpenDatabase(Network node, ReplicationOptions options)
    {
        var notes = node.Collections.Database(Name, static schema => new Notes(schema), new CollectionOptions(options));
        return new(
            notes, async () => await notes.TransactAsync(t => t.Set(notes.Rows, 1, new Note("a"))),
            async () => (await notes.GetSnapshotAsync()).Matching(notes.ByText, "a").Count == 1);
    }

    private static Handle OpenQueue(Network node, ReplicationOptions options)
    {
        var own = new WorkQueueOptions();
        foreach (var property in typeof(ReplicationOptions).GetProperties())
            property.SetValue(own, property.GetValue(options));
        var queue = node.Jobs.WorkQueue<int>(Name, own with { Safety = options.ExplicitSafety });
        return new(queue, async () => await queue.EnqueueAsync(1), async () =>
        {
            await queue.RemoveConsumerGroupAsync("unused"); // a command makes the local replica current
            return queue.GetStatistics().ConsumerGroups.Sum(static group => group.Waiting) == 1;
        });
    }

    // The lease outlasts each test, so the lock stays taken after its holder has stopped.
    private static Handle OpenLocks(Network node, ReplicationOptions options)
    {
        var locks = new MosaikLockProvider(node, new() { Lease = TimeSpan.FromHours(1), Replication = _ => options });
        return new(locks, async () => await locks.CreateLock(Name).AcquireAsync(), async () =>
        {
            await (await locks.CreateLock("other").AcquireAsync()).DisposeAsync(); // an unavailable group must not look like a taken lock
            await using var held = await locks.CreateLock(Name).TryAcquireAsync();
            return held is null;
        });
    }

    private static Handle OpenRateLimits(Network node, ReplicationOptions options)
    {
        var group = node.Groups.Join(
            BucketTable.Key, static () => new BucketTable(), BucketTable.GetGroupOptions(new() { Safety = node.Groups.DefaultSafety }, _ => new GroupOptions(options) { IsHosted = true }));
        return new(
            group, async () => await group.ExecuteAsync(new Take(default, new Limit(LimitKind.Window, 1, TimeSpan.TicksPerDay, 1), 1)),
            async () => (await group.QueryAsync(default, Consistency.Strong)).Result == 1);
    }

    private static Handle OpenMembership(Network node, ReplicationOptions options)
    {
        var group = new MembershipGroup(node, new ClusterOptions(), new() { Replication = _ => options }, GroupRole.Voter);
        return new(
            group, () => group.ExecuteAsync(new MembershipCommand.Write(new Row("silo", 0, 0, null, null, null, 0, 0, 0, 0, []), null, 1, 0), default),
            async () => (await group.ReadAsync(null, Consistency.Strong, default)).Rows.Length == 1);
    }

    // The provider itself needs the serializers of a silo, which cannot run in virtual time.
    private static Handle OpenGrainState(Network node, ReplicationOptions options) => HandleOf(
        SiloTables.Open<int, int>(ServicesOf(node, options), "state/Default", new MosaikStorageOptions { Replication = _ => options }, "AddMosaikGrainStorage"),
        static async table => await table.SetAsync(1, 1));

    private static Handle OpenReminders(Network node, ReplicationOptions options)
    {
        var (table, grain) = (new ReminderTable(ServicesOf(node, options)), GrainId.Create("type", "key"));
        return new(table, () => table.UpsertRow(new ReminderEntry { GrainId = grain, ReminderName = Name }), async () => await table.ReadRow(grain, Name) is not null);
    }

    private static Handle OpenCounter(Network node, ReplicationOptions options)
    {
        var counter = Counter.Open(node, Name, options);
        return new(counter, () => counter.AddAsync(1), async () => await counter.GetAsync() == 1);
    }

    private static ServiceProvider ServicesOf(Network node, ReplicationOptions options) =>
        new ServiceCollection().AddSingleton(node).Configure<MosaikTableOptions>(own => own.Replication = _ => options).BuildServiceProvider();
}

/// <summary>An open handle, with a function that stores one item, and a linearizable read of whether exactly that item exists.</summary>
internal sealed record Handle(IAsyncDisposable Owner, Func<Task> WriteAsync, Func<Task<bool>> HasItemAsync);
