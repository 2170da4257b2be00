using System.Buffers.Binary;
using System.Globalization;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Collections.Protocol;

/// <summary>The kinds of collections, and how their ids follow from names and types.</summary>
/// <param name="Name">The name in metrics.</param>
/// <param name="Prefix">What the machine's signature begins with.</param>
/// <param name="Machine">The name of the machine, without the types.</param>
internal sealed record CollectionKind(string Name, string Prefix, string Machine)
{
    private static readonly UniqueId SyncPrefix = UniqueId.From("mosaik_collections_snapshot_sync");

    /// <summary>Keys with values.</summary>
    public static CollectionKind Map { get; } = Of("map", "map::MapStateMachine");

    /// <summary>A sequence.</summary>
    public static CollectionKind Vec { get; } = Of("vec", "vec::VecStateMachine");

    /// <summary>Elements.</summary>
    public static CollectionKind Set { get; } = Of("set", "set::SetStateMachine");

    /// <summary>One value.</summary>
    public static CollectionKind Register { get; } = Of("register", "register::RegisterStateMachine");

    /// <summary>One value, under the name that Rust members use.</summary>
    public static CollectionKind Cell { get; } = Of("cell", "cell::CellStateMachine");

    /// <summary>The first value.</summary>
    public static CollectionKind Once { get; } = Of("once", "once::OnceStateMachine");

    /// <summary>Entries with priorities.</summary>
    public static CollectionKind PriorityQueue { get; } = Of("depq", "depq::DepqStateMachine");

    /// <summary>Ordered rows with revisions and lifetimes. Rust has no such kind.</summary>
    public static CollectionKind Table { get; } = new("table", "mosaik.net/collections/table/1", "") { AgreesOnTime = true };

    /// <summary>How the members of a table catch up.</summary>
    public static SnapshotSync TableSync { get; } = new(typeof(Unit)) { MachineName = "mosaik::collections::Table" };

    /// <summary>Whether its commands carry the leader's time.</summary>
    public bool AgreesOnTime { get; private init; }

    /// <summary>The signature in the group's id, given that of the machine.</summary>
    public UniqueId GroupSignatureOf(UniqueId machine) => AgreesOnTime ? machine.Derive(AgreedClock.Signature) : machine;

    /// <summary>The identity of the machine.</summary>
    /// <param name="store">The collection's name.</param>
    /// <param name="types">The wire names of its types.</param>
    /// <param name="capacity">Queues only.</param>
    public UniqueId SignatureOf(StoreId store, IEnumerable<string> types, ulong? capacity)
    {
        var id = types.Aggregate(UniqueId.From(Prefix).Derive(store), static (id, type) => id.Derive(type));
        if (capacity is not { } most)
            return id;
        Span<byte> number = stackalloc byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(number, most);
        return id.Derive(number);
    }

    /// <summary>The identity of the way members catch up.</summary>
    /// <param name="types">The wire names of the collection's types.</param>
    /// <param name="capacity">Queues only.</param>
    /// <param name="options">Its settings.</param>
    public UniqueId SyncSignatureOf(IEnumerable<string> types, ulong? capacity, SnapshotSyncOptions options)
    {
        if (this == Table)
            return TableSync.Signature;
        var arguments = string.Join(", ", types);
        if (capacity is { } most)
            arguments += most == ulong.MaxValue ? ", u64::MAX" : string.Create(CultureInfo.InvariantCulture, $", {most}");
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

    /// <summary>What members must know: the name of the collection, and with it the secret if there is one.</summary>
    /// <param name="store">The collection's name.</param>
    /// <param name="secret">The secret.</param>
    public static GroupKey KeyOf(StoreId store, UniqueId? secret) =>
        secret is { } id ? GroupKey.FromSecret(store.Derive(id)) : GroupKey.FromName(store);

    private static CollectionKind Of(string name, string machine) =>
        new(name, $"mosaik_collections_{name}", $"mosaik::collections::{machine}");
}
