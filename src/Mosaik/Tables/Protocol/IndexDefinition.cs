using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The replicated definition of a secondary index, which extracts index keys from rows without the application's types
/// (docs/protocol/index-keys.md). All replicas must extract the same keys, so any change in a result needs a new feature level.
/// </summary>
/// <remarks>No index key is a prefix of another key of the same index, and no member of a key starts with the byte ff.</remarks>
internal sealed class IndexDefinition
{
    public const int MaxMembers = 4;
    public const int MaxKeyBytes = MaxMembers * IndexKeyWriter.MaxMemberBytes;
    public const int MaxEncodedBytes = 64 * 1024;

    /// <summary>The feature level of a database that has an index over a member of a table's key.</summary>
    public const int KeyMemberLevel = 3;

    public IndexDefinition(ulong tableId, bool isUnique, params IndexMember[] members)
    {
        (TableId, IsUnique, Members) = (tableId, isUnique, members);
        var writer = new PostcardWriter(stackalloc byte[256]);
        writer.WriteUInt64(tableId);
        writer.WriteBool(isUnique);
        writer.WriteCount(members.Length);
        foreach (var member in members)
            member.Encode(ref writer);
        Encoded = writer.Written.ToArray();
        writer.Dispose();
        var hash = UniqueId.Hash([.. "mosaik.net/index"u8, .. Encoded]);
        Id = Math.Max(1, BinaryPrimitives.ReadUInt64BigEndian(hash.AsSpan()) >> 1);
    }

    /// <summary>A 63-bit hash of the definition, which is never 0. A changed definition is therefore another index.</summary>
    public ulong Id { get; }

    public ulong TableId { get; }

    public bool IsUnique { get; }

    public IndexMember[] Members { get; }

    public byte[] Encoded { get; }

    public int FeatureLevel => Array.Exists(Members, static member => member.IsInKey) ? KeyMemberLevel : 1;

    /// <summary>The JSON paths of the members, such as "Customer+Address.City". Several indexes can have the same name.</summary>
    public string Name => field ??= string.Join('+', Members.Select(static member => member.Name));

    /// <summary>Returns null unless the bytes are exactly one valid definition in canonical form.</summary>
    public static IndexDefinition? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes, PostcardForm.Canonical);
        if (bytes.Length > MaxEncodedBytes || !reader.TryReadUInt64(out var tableId) || !reader.TryReadBool(out var isUnique)
            || !reader.TryReadCount(1, out var count) || count is 0 or > MaxMembers)
            return null;
        var members = new IndexMember[count];
        for (var i = 0; i < count; i++)
        {
            if (IndexMember.Decode(ref reader) is not { } member)
                return null;
            members[i] = member;
        }

        return reader.IsAtEnd ? new(tableId, isUnique, members) : null;
    }

    /// <summary>Appends the index key of a row. The method accepts any bytes, and never throws.</summary>
    public IndexKeyKind WriteKey(scoped ReadOnlySpan<byte> sortKey, scoped ReadOnlySpan<byte> json, ref PostcardWriter writer) => WriteKey(sortKey, json, ref writer, out _);

    /// <summary>Appends the index key. The key is <i>explicit</i> if it is valid, and assumes neither a default nor a time zone.</summary>
    public IndexKeyKind WriteKey(scoped ReadOnlySpan<byte> sortKey, scoped ReadOnlySpan<byte> json, ref PostcardWriter writer, out bool isExplicit)
    {
        Span<JsonLocation> locations = stackalloc JsonLocation[MaxMembers];
        JsonPathScanner.Locate(json, Members, locations);
        return WriteKey(sortKey, json, locations, ref writer, out isExplicit);
    }

    /// <summary>Appends the index key of a row whose members have been located.</summary>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public IndexKeyKind WriteKey(
        scoped ReadOnlySpan<byte> sortKey, scoped ReadOnlySpan<byte> json, scoped ReadOnlySpan<JsonLocation> locations, ref PostcardWriter writer, out bool isExplicit)
    {
        isExplicit = true;
        var kind = IndexKeyKind.Value;
        for (var i = 0; i < Members.Length; i++)
        {
            var (start, length, missingDepth) = locations[i];
            var memberKind = Members[i].IsInKey
                ? KeyFieldPath.WriteKey(Members[i], sortKey, ref writer)
                : Members[i].WriteKey(missingDepth is { } depth ? Members[i].Path[depth].Default : json.Slice(start, length), ref writer);
            kind = memberKind > kind ? memberKind : kind;
            if (Members[i].IsInKey)
                continue;
            isExplicit &= missingDepth is null && memberKind != IndexKeyKind.Invalid && (Members[i].Type != IndexType.Timestamp || memberKind == IndexKeyKind.Null
                || json.Slice(start, length) is [.., (byte)'Z', _] or [.., (byte)'+' or (byte)'-', _, _, (byte)':', _, _, _]);
        }

        return kind;
    }

    /// <summary>Returns the index key of a value. The members of the table's key are invalid in it.</summary>
    public byte[] GetKey(ReadOnlySpan<byte> json, out IndexKeyKind kind)
    {
        var writer = new PostcardWriter(stackalloc byte[128]);
        kind = WriteKey(sortKey: [], json, ref writer);
        var key = writer.Written.ToArray();
        writer.Dispose();
        return key;
    }
}

/// <summary>The kind of an index key. A unique index restricts only the keys of the kind <see cref="Value"/>.</summary>
internal enum IndexKeyKind
{
    Value,

    /// <summary>A member is null.</summary>
    Null,

    /// <summary>A member has the wrong type, or is missing and has no default.</summary>
    Invalid,
}
