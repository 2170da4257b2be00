using System.Buffers.Binary;
using System.Globalization;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>A kind of collection. It derives the signatures in a collection's group id from the collection's name and types.</summary>
/// <param name="Name">The name in metrics.</param>
/// <param name="Prefix">The first input of the state machine's signature.</param>
/// <param name="Machine">The name of the state machine, without type arguments.</param>
internal sealed record CollectionKind(string Name, string Prefix, string Machine)
{
    private static readonly UniqueId SyncPrefix = UniqueId.From("mosaik_collections_snapshot_sync");

    public static CollectionKind Map { get; } = Of("map", "map::MapStateMachine");

    public static CollectionKind Vec { get; } = Of("vec", "vec::VecStateMachine");

    public static CollectionKind Set { get; } = Of("set", "set::SetStateMachine");

    public static CollectionKind Register { get; } = Of("register", "register::RegisterStateMachine");

    /// <summary>A register, under the name that Rust members use.</summary>
    public static CollectionKind Cell { get; } = Of("cell", "cell::CellStateMachine");

    public static CollectionKind Once { get; } = Of("once", "once::OnceStateMachine");

    public static CollectionKind PriorityQueue { get; } = Of("depq", "depq::DepqStateMachine");

    /// <summary>Ordered rows with revisions and lifetimes. Rust has no such kind.</summary>
    public static CollectionKind Table { get; } = new("table", "mosaik.net/collections/table/1", "") { AgreesOnTime = true };

    /// <summary>The state sync of tables.</summary>
    public static SnapshotSync TableSync { get; } = new(typeof(Unit)) { MachineName = "mosaik::collections::Table" };

    /// <summary>Whether its commands carry the leader's time.</summary>
    public bool AgreesOnTime { get; private init; }

    /// <summary>Derives the signature in the group id from the state machine's signature.</summary>
    public UniqueId GroupSignatureOf(UniqueId machine) => AgreesOnTime ? machine.Derive(AgreedClock.Signature) : machine;

    /// <summary>Returns the state machine's signature.</summary>
    /// <param name="store">The collection's name.</param>
    /// <param name="types">The wire names of its types.</param>
    /// <param name="capacity">The capacity of a priority queue; otherwise null.</param>
    public UniqueId SignatureOf(StoreId store, IEnumerable<string> types, ulong? capacity)
    {
        var id = types.Aggregate(UniqueId.From(Prefix).Derive(store), static (id, type) => id.Derive(type));
        if (capacity is not { } limit)
            return id;
        Span<byte> number = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(number, limit);
        return id.Derive(number);
    }

    /// <summary>Returns the signature of the state sync.</summary>
    /// <param name="types">The wire names of the collection's types.</param>
    /// <param name="capacity">The capacity of a priority queue; otherwise null.</param>
    /// <param name="options">The snapshot sync options.</param>
    public UniqueId SyncSignatureOf(IEnumerable<string> types, ulong? capacity, SnapshotSyncOptions options)
    {
        if (this == Table)
            return TableSync.Signature;
        var arguments = string.Join(", ", types);
        if (capacity is { } limit)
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

    /// <summary>Derives the group key from the collection's name and its optional secret.</summary>
    /// <param name="store">The collection's name.</param>
    /// <param name="secret">The secret.</param>
    public static GroupKey KeyOf(StoreId store, UniqueId? secret) =>
        secret is { } id ? GroupKey.FromSecret(store.Derive(id)) : GroupKey.FromName(store);

    private static CollectionKind Of(string name, string machine) =>
        new(name, $"mosaik_collections_{name}", $"mosaik::collections::{machine}");
}
