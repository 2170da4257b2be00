using System.Buffers.Binary;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// In the commands of a database, each sort key starts with the id of its table or index (docs/protocol/databases.md#keys). Stored rows have no
/// such prefix. The id 0 stands for a standalone table, whose keys stay as they are.
/// </summary>
internal static class WireKey
{
    public const int IdBytes = sizeof(ulong);

    /// <summary>The condition that the previous transaction of the batch was neither rejected nor refused.</summary>
    public static ReadCondition PredecessorApplied { get; } = ReadCondition.FromKey([0xff], revision: 0);

    /// <summary>Returns the id with which a key starts, or 0 if the key is too short.</summary>
    public static ulong ReadId(ReadOnlySpan<byte> key) => BinaryPrimitives.TryReadUInt64BigEndian(key, out var id) ? id : 0;

    public static byte[] Prefix(ulong id, byte[] sortKey) => id == 0 ? sortKey : Prefix(id, sortKey.AsSpan());

    public static byte[] Prefix(ulong id, ReadOnlySpan<byte> sortKey)
    {
        if (id == 0)
            return sortKey.ToArray();
        var key = new byte[IdBytes + sortKey.Length];
        BinaryPrimitives.WriteUInt64BigEndian(key, id);
        sortKey.CopyTo(key.AsSpan(IdBytes));
        return key;
    }

    /// <summary>Builds a key for a lookup, without an allocation if the key fits the buffer.</summary>
    public static ReadOnlySpan<byte> Prefix(ulong id, ReadOnlySpan<byte> sortKey, Span<byte> buffer)
    {
        if (id == 0)
            return sortKey;
        if (IdBytes + sortKey.Length > buffer.Length)
            return Prefix(id, sortKey);
        BinaryPrimitives.WriteUInt64BigEndian(buffer, id);
        sortKey.CopyTo(buffer[IdBytes..]);
        return buffer[..(IdBytes + sortKey.Length)];
    }

    public static ReadCondition Prefix(ulong id, ReadCondition condition) =>
        id == 0 ? condition : condition with { From = Prefix(id, condition.From), To = condition.To is { } to ? Prefix(id, to) : null };

    public static RowWrite Prefix(ulong id, RowWrite write) => id == 0 || write.Kind == WriteKind.Enqueue
        ? write
        : write with { SortKey = Prefix(id, write.SortKey), Content = write.Kind == WriteKind.RemoveRange ? Prefix(id, write.Content) : write.Content };

    public static Proposal Prefix(ulong id, Proposal proposal)
    {
        if (id == 0)
            return proposal;
        var prefixed = proposal with { Conditions = proposal.Conditions.AsSpan().ToArray(), Writes = [.. proposal.Writes] };
        foreach (ref var condition in prefixed.Conditions.AsSpan())
            condition = Prefix(id, condition);
        foreach (ref var write in prefixed.Writes.AsSpan())
            write = Prefix(id, write);
        return prefixed;
    }

    /// <summary>Returns the transaction that removes all rows of a table. No sort key starts with <c>ff</c>.</summary>
    public static Proposal CreateClear(ulong id) => new([], [Prefix(id, new RowWrite(WriteKind.RemoveRange, [], [0xff]))]);
}
