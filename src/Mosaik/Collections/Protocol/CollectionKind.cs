using System.Buffers.Binary;
using System.Globalization;
using Mosaik.Collections.Persistent;
using Mosaik.Primitives;
using Mosaik.Services.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Describes a kind of collection, such as a map or a set. It computes the two hashes (signatures) from which a collection's group id
/// is derived: one of its name and types, and one of its snapshot transfer (sync) settings.
/// </summary>
/// <remarks>
/// The Rust implementation must compute the same ids, so the hashed strings and integer widths are those of its source code. For example,
/// "depq" is its double-ended priority queue. <c>Derive</c> hashes an id together with more input.
/// </remarks>
/// <param name="Name">The name in metrics.</param>
/// <param name="SignaturePrefix">The string that is hashed first into the state machine's signature.</param>
/// <param name="StateMachineName">The name of the state machine, without type arguments.</param>
/// <param name="Roles">The names of an item's parts, such as "key" and "value".</param>
internal record CollectionKind(string Name, string SignaturePrefix, string StateMachineName, params string[] Roles) : DataType(Name, Roles)
{
    private static readonly UniqueId SyncPrefix = UniqueId.From("mosaik_collections_snapshot_sync");

    public static CollectionKind Map { get; } = Create(nameof(Map), "map", "map::MapStateMachine", "key", "value");

    public static CollectionKind Vec { get; } = Create(nameof(Vec), "vec", "vec::VecStateMachine", "value");

    public static CollectionKind Set { get; } = Create(nameof(Set), "set", "set::SetStateMachine", "element");

    public static CollectionKind Register { get; } = Create(nameof(Register), "register", "register::RegisterStateMachine", "value");

    /// <summary>A register that is compatible with Rust nodes, which call it a cell.</summary>
    public static CollectionKind Cell { get; } = Create(nameof(Cell), "cell", "cell::CellStateMachine", "value");

    public static CollectionKind Once { get; } = Create(nameof(Once), "once", "once::OnceStateMachine", "value");

    public static CollectionKind PriorityQueue { get; } = Create(nameof(PriorityQueue), "depq", "depq::DepqStateMachine", "priority", "key", "value");

    /// <summary>The capacity of a priority queue; otherwise null.</summary>
    public ulong? Capacity { get; init; }

    /// <summary>The collection's options. The snapshot settings and the priority order are included in the signatures.</summary>
    public CollectionOptions Options { get; init; } = new();

    public override string FormatLabel(StoreId store, string[] types) => $"{Name} {store} of {string.Join(", ", types)}";

    public override UniqueId ComputeSignature(StoreId store, string[] types)
    {
        var id = types.Aggregate(UniqueId.From(SignaturePrefix).Derive(store), static (id, type) => id.Derive(type));
        if (Capacity is not { } capacity)
            return id;
        Span<byte> buffer = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(buffer, capacity);
        id = id.Derive(buffer);
        return Options.PriorityOrder == PriorityOrder.ByComparer ? id.Derive("mosaik.net/collections/priority-comparer/1") : id;
    }

    public override UniqueId ComputeSyncSignature(string[] types)
    {
        var (arguments, options) = (string.Join(", ", types), Options.Sync);
        if (Capacity is { } capacity)
            arguments += capacity == ulong.MaxValue ? ", u64::MAX" : string.Create(CultureInfo.InvariantCulture, $", {capacity}");
        Span<byte> buffer = stackalloc byte[16];
        BinaryPrimitives.WriteUInt64LittleEndian(buffer, (ulong)options.FetchBatchSize);
        var id = SyncPrefix.Derive($"{StateMachineName}<{arguments}>").Derive(buffer[..sizeof(ulong)]);
        foreach (var time in (ReadOnlySpan<TimeSpan>)[options.SnapshotTtl, options.SnapshotRequestTimeout, options.FetchTimeout])
        {
            BinaryPrimitives.WriteUInt128LittleEndian(buffer, (ulong)(time.Ticks / TimeSpan.TicksPerMillisecond));
            id = id.Derive(buffer);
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
                if (GetExpiry(item) is { } expiresAt)
                    yield return new([.. Roles.Select((_, part) => item.GetPart(part).ToArray())], expiresAt);
            }
        }
    }

    /// <summary>Returns the <see cref="ExportedItem.ExpiresAt"/> of an item, which is 0 if the item never expires.</summary>
    /// <remarks>An override returns null to leave the item out of the export.</remarks>
    protected virtual long? GetExpiry(StoredItem item) => 0;

    private static CollectionKind Create(string displayName, string name, string stateMachineName, params string[] roles) =>
        new(name, $"mosaik_collections_{name}", $"mosaik::collections::{stateMachineName}", roles) { DisplayName = displayName };
}
