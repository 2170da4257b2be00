using System.Buffers.Binary;
using System.Globalization;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;
using Mosaik.Services.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Describes a kind of collection, such as a map or a set. It hashes a collection's name and types into the two signatures from which the
/// collection's group id is derived.
/// </summary>
/// <param name="Name">The name in metrics.</param>
/// <param name="Prefix">The string that is hashed first into the state machine's signature.</param>
/// <param name="Machine">The name of the state machine, without type arguments.</param>
/// <param name="Roles">The names of an item's parts, such as "key" and "value".</param>
internal record CollectionKind(string Name, string Prefix, string Machine, params string[] Roles) : DataType(Name, Roles)
{
    private static readonly UniqueId SyncPrefix = UniqueId.From("mosaik_collections_snapshot_sync");

    public static CollectionKind Map { get; } = Of(nameof(Map), "map", "map::MapStateMachine", "key", "value");

    public static CollectionKind Vec { get; } = Of(nameof(Vec), "vec", "vec::VecStateMachine", "value");

    public static CollectionKind Set { get; } = Of(nameof(Set), "set", "set::SetStateMachine", "element");

    public static CollectionKind Register { get; } = Of(nameof(Register), "register", "register::RegisterStateMachine", "value");

    /// <summary>A register that is compatible with Rust nodes, which call it a cell.</summary>
    public static CollectionKind Cell { get; } = Of(nameof(Cell), "cell", "cell::CellStateMachine", "value");

    public static CollectionKind Once { get; } = Of(nameof(Once), "once", "once::OnceStateMachine", "value");

    public static CollectionKind PriorityQueue { get; } = Of(nameof(PriorityQueue), "depq", "depq::DepqStateMachine", "priority", "key", "value");

    /// <summary>The capacity of a priority queue; otherwise null.</summary>
    public ulong? Capacity { get; init; }

    /// <summary>The collection's options. The snapshot settings and the priority order are included in the signatures.</summary>
    public CollectionOptions Options { get; init; } = new();

    public override string LabelOf(StoreId store, string[] types) => $"{Name} {store} of {string.Join(", ", types)}";

    public override UniqueId SignatureOf(StoreId store, string[] types)
    {
        var id = types.Aggregate(UniqueId.From(Prefix).Derive(store), static (id, type) => id.Derive(type));
        if (Capacity is not { } limit)
            return id;
        Span<byte> number = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(number, limit);
        return Options.PriorityOrder == PriorityOrder.ByComparer ? id.Derive(number).Derive("mosaik.net/collections/priority-comparer/1") : id.Derive(number);
    }

    public override UniqueId SyncSignatureOf(string[] types)
    {
        var (arguments, options) = (string.Join(", ", types), Options.Sync);
        if (Capacity is { } limit)
            arguments += limit == ulong.MaxValue ? ", u64::MAX" : string.Create(CultureInfo.InvariantCulture, $", {limit}");
        Span<byte> number = stackalloc byte[16];
        BinaryPrimitives.WriteUInt64LittleEndian(number, (ulong)options.FetchBatchSize);
        var id = SyncPrefix.Derive($"{Machine}<{arguments}>").Derive(number[..sizeof(ulong)]);
        foreach (var time in (ReadOnlySpan<TimeSpan>)[options.SnapshotTtl, options.SnapshotRequestTimeout, options.FetchTimeout])
        {
            BinaryPrimitives.WriteUInt128LittleEndian(number, (ulong)(time.Ticks / TimeSpan.TicksPerMillisecond));
            id = id.Derive(number);
        }

        return id;
    }

    /// <summary>Exports the items lazily. The tree is immutable, so a slow consumer does not block writes.</summary>
    public ExportedState Export(Tree<StoredItem> items)
    {
        return new(items.Count, Enumerate());

        IEnumerable<ExportedItem> Enumerate()
        {
            foreach (var item in items)
            {
                if (ExpiryOf(item) is { } expiresAt)
                    yield return new([.. Roles.Select((_, part) => item.Part(part).ToArray())], expiresAt);
            }
        }
    }

    /// <summary>Returns the <see cref="ExportedItem.ExpiresAt"/> of an item, or null if exports omit it.</summary>
    protected virtual long? ExpiryOf(StoredItem item) => 0;

    private static CollectionKind Of(string title, string name, string machine, params string[] roles) =>
        new(name, $"mosaik_collections_{name}", $"mosaik::collections::{machine}", roles) { Title = title };
}
