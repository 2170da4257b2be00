using Microsoft.Extensions.DependencyInjection;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Jobs;

namespace Mosaik.Hosting.Tests.Frozen;

/// <summary>What a start form changes about its objects.</summary>
/// <param name="Quorum">The safety mode of tables, databases and work queues on a node without <c>Replicas</c>.</param>
/// <param name="IsPlain">Whether the node lacks the safe defaults and a network key. It may then have a state machine without snapshots.</param>
/// <param name="ParcelBytes">The capacity of the queue behind the outbox.</param>
internal sealed record ObjectOptions(Safety? Quorum, bool IsPlain, long ParcelBytes)
{
    public CollectionOptions Table(CollectionOptions options) => Quorum is null ? options : options with { Safety = Quorum };

    public WorkQueueOptions Queue(WorkQueueOptions options) => Quorum is null ? options : options with { Safety = Quorum };

    public WorkQueueOptions Parcels(WorkQueueOptions options) => Queue(options) with { MaxBytes = ParcelBytes };

    /// <summary>A host without a network key needs a key for each group.</summary>
    public GroupKey? KeyOf(string group) => IsPlain ? GroupKey.FromSecret($"the key of {group}") : null;
}

/// <summary>One node's handles of every kind of object that stores data.</summary>
internal sealed class StoredObjects
{
    public required Network Network { get; init; }

    public required Map<string, Item> Map { get; init; }

    public required Vec<Item> Vec { get; init; }

    public required Set<string> Set { get; init; }

    public required PriorityQueue<int, string, Item> Bids { get; init; }

    public required Register<Item> Register { get; init; }

    public required Once<Item> Once { get; init; }

    /// <summary>A standalone table that uses only feature level 1.</summary>
    public required Table<int, Item> Stock { get; init; }

    /// <summary>A standalone table that removes ranges, which needs feature level 4.</summary>
    public required Table<int, Item> Seats { get; init; }

    public required Shop Shop { get; init; }

#if !FIRST_RELEASE
    public required Catalog Catalog { get; init; }
#endif

    /// <summary>A queue that uses only feature level 1. A host declares a recurring job for it.</summary>
    public required WorkQueue<Item> Letters { get; init; }

    /// <summary>A queue with headers and a schedule, which need feature level 2.</summary>
    public required WorkQueue<Item> Mails { get; init; }

    /// <summary>The queue behind the outbox of <see cref="Shop"/>.</summary>
    public required WorkQueue<Item> Parcels { get; init; }

    public required Group<Item, Unit, string> Typed { get; init; }

    public required Group<Item, Unit, string> Handwritten { get; init; }

    public required Group<Item, Unit, string>? Replayed { get; init; }

    public bool HasRecurringJob { get; init; }

    public static StoredObjects Open(Network network, ObjectOptions options) => new()
    {
        Network = network,
        Map = network.Collections.Map<string, Item>("map"),
        Vec = network.Collections.Vec<Item>("vec"),
        Set = network.Collections.Set<string>("set"),
        Bids = network.Collections.PriorityQueue<int, string, Item>("bids"),
        Register = network.Collections.Register<Item>("register"),
        Once = network.Collections.Once<Item>("once"),
        Stock = network.Collections.Table<int, Item>("stock", options.Table(new())),
        Seats = network.Collections.Table<int, Item>("seats", options.Table(new())),
        Shop = network.Collections.Database("shop", static schema => new Shop(schema), options.Table(new())),
#if !FIRST_RELEASE
        Catalog = network.Collections.Database("catalog", static schema => new Catalog(schema), options.Table(new())),
#endif
        Letters = network.Jobs.WorkQueue<Item>("letters", options.Queue(new())),
        Mails = network.Jobs.WorkQueue<Item>("mails", options.Queue(new())),
        Parcels = network.Jobs.WorkQueue<Item>("parcels", options.Parcels(new())),
        Typed = network.Groups.Join(GroupKey.FromGroupName("typed"), static () => new TypedMachine(), new GroupOptions { RepeatableCalls = true }),
        Handwritten = network.Groups.Join(GroupKey.FromGroupName("handwritten"), static () => new HandwrittenMachine()),
        Replayed = options.IsPlain ? network.Groups.Join(GroupKey.FromGroupName("replayed"), static () => new ReplayedMachine()) : null,
    };

    public static void AddTo(MosaikBuilder node, ObjectOptions options)
    {
        node.AddMap<string, Item>("map").AddVec<Item>("vec").AddSet<string>("set").AddPriorityQueue<int, string, Item>("bids")
            .AddRegister<Item>("register").AddOnce<Item>("once")
            .AddTable<int, Item>("stock", options.Table).AddTable<int, Item>("seats", options.Table).AddDatabase<Shop>("shop", options.Table)
            .AddGroup("typed", static _ => new TypedMachine(), static group => group with { RepeatableCalls = true }, options.KeyOf("typed"))
            .AddGroup("handwritten", static _ => new HandwrittenMachine(), key: options.KeyOf("handwritten"));
#if !FIRST_RELEASE
        node.AddDatabase<Catalog>("catalog", options.Table);
#endif
        node.AddWorkQueue<Item>("letters", options.Queue).AddRecurringJob("report", ContentWriter.Cron, static _ => Item.Create(0));
        node.AddWorkQueue<Item>("mails", options.Queue);
        node.AddWorkQueue<Item>("parcels", options.Parcels);
        if (options.IsPlain)
            node.AddGroup("replayed", static _ => new ReplayedMachine(), key: options.KeyOf("replayed"));
    }

    public static StoredObjects Resolve(IServiceProvider services, string? nodeKey, ObjectOptions options)
    {
        return new()
        {
            Network = nodeKey is null ? services.GetRequiredService<Network>() : services.GetRequiredKeyedService<Network>(nodeKey),
            Map = Get<Map<string, Item>>("map"),
            Vec = Get<Vec<Item>>("vec"),
            Set = Get<Set<string>>("set"),
            Bids = Get<PriorityQueue<int, string, Item>>("bids"),
            Register = Get<Register<Item>>("register"),
            Once = Get<Once<Item>>("once"),
            Stock = Get<Table<int, Item>>("stock"),
            Seats = Get<Table<int, Item>>("seats"),
            Shop = Get<Shop>("shop"),
#if !FIRST_RELEASE
            Catalog = Get<Catalog>("catalog"),
#endif
            Letters = Get<WorkQueue<Item>>("letters"),
            Mails = Get<WorkQueue<Item>>("mails"),
            Parcels = Get<WorkQueue<Item>>("parcels"),
            Typed = Get<Group<Item, Unit, string>>("typed"),
            Handwritten = Get<Group<Item, Unit, string>>("handwritten"),
            Replayed = options.IsPlain ? Get<Group<Item, Unit, string>>("replayed") : null,
            HasRecurringJob = true,
        };

        T Get<T>(string name)
            where T : notnull => services.GetRequiredKeyedService<T>(nodeKey is null ? name : $"{nodeKey}:{name}");
    }
}
