using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Connects an <see cref="IndexDefinition"/> to the application's types. It encodes the keys of queries, and verifies that the replicas extract
/// from a row's JSON the same key that the application sees in the deserialized value.
/// </summary>
internal abstract class IndexBinding(ulong tableId, bool isUnique, IndexMemberBinding[] members)
{
    public IndexDefinition Definition { get; } = new(tableId, isUnique, Array.ConvertAll(members, static member => member.Member));

    public string Name => Definition.Name;

    public IndexMemberBinding[] Members => members;

    /// <summary>Checks the queries, or is null if all members compare exactly like their index keys.</summary>
    public IndexAgreement? Agreement { get; private set; }

    /// <summary>Finds the rows that the index would miss, or is null if the index is verbatim.</summary>
    public MisplacedRows? Misplaced { get; private set; }

    /// <summary>Checks each row that this node is about to write, or is null.</summary>
    public Action<RowWrite>? OnWriting { get; set; }

    /// <summary>Whether all members are verbatim (<see cref="VerbatimMembers"/>), so that an explicit key always equals the deserialized members.</summary>
    public abstract bool IsVerbatim { get; }

    /// <summary>Creates the checks that the members need. The method must precede the first query.</summary>
    public void CheckQueries()
    {
        Agreement = Array.Exists(members, static member => member.HasOwnEquality) ? new(this) : null;
        Misplaced = IsVerbatim ? null : new(this);
    }

    /// <summary>Whether a query's key needs the <see cref="LocalTimeCheck"/>.</summary>
    public bool HasWallClockTime<T>(T key) => Array.Exists(members, static member => member.ComparesWallClock) && IsWallClockTime(key);

    /// <summary>Returns the leading members of a query's key, or null if the application's code throws for them.</summary>
    public IndexValue[]? GetValues(object? key, int count) =>
        IndexTypes.Probe<IndexValue[]>(() => [.. members.Take(count).Select((member, i) => member.Describe(count > 1 && key is ITuple tuple ? tuple[i] : key))]);

    /// <summary>Returns the members of a row, or null if this release cannot read them. The status reports such rows.</summary>
    public IndexValue[]? ReadValues(IndexEntry entry) => entry.KeyKind == IndexKeyKind.Invalid ? null : ReadMembers(entry.Row);

    /// <summary>Like <see cref="ReadValues"/>, but also reads a row from whose JSON the index cannot extract a key.</summary>
    public abstract IndexValue[]? ReadMembers(TableItem row);

    /// <summary>Encodes the leading members of a key. Several members are passed as a tuple.</summary>
    /// <param name="key">The member, or the tuple.</param>
    /// <param name="count">The number of members.</param>
    /// <param name="isBound">Whether the key is compared by order instead of by equality.</param>
    /// <param name="hasNull">Whether a member is null.</param>
    public byte[] EncodeKey(object? key, int count, bool isBound, out bool hasNull)
    {
        hasNull = false;
        var writer = new PostcardWriter(stackalloc byte[128]);
        try
        {
            for (var i = 0; i < count; i++)
            {
                var (member, start) = (members[i], writer.Position);
                var kind = member.WriteKey(member.GetLeaf(count > 1 && key is ITuple tuple ? tuple[i] : key, member.KeyDepth), ref writer);
                hasNull |= kind == IndexKeyKind.Null;
                if (kind == IndexKeyKind.Invalid)
                    throw new ArgumentException($"The JSON converter of {member.Name} must write the index key as one string, number or Boolean.", nameof(key));
                if (isBound && IndexKeyWriter.IsHashed(writer.Written[start..]))
                {
                    throw new ArgumentException(
                        $"A prefix or range bound for {member.Name} must not exceed 512 bytes, because an index does not order the remaining bytes. "
                        + "Shorten it and filter the rows with Where, or use Matching.",
                        nameof(key));
                }
            }

            return writer.Written.ToArray();
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Returns the first member whose key in the JSON differs from its key in the value, or null.</summary>
    public IndexMemberBinding? FindDifferentMember(ReadOnlySpan<byte> json, object? value)
    {
        var writer = new PostcardWriter(stackalloc byte[256]);
        try
        {
            Definition.WriteKey(sortKey: [], json, ref writer);
            var extractedLength = writer.Position;
            foreach (var member in members)
            {
                if (member.Member.IsInKey)
                    writer.WriteByte(IndexKeyWriter.Invalid); // as extracted without a sort key
                else if (member.WriteKey(member.GetLeaf(value, depth: 0), ref writer) == IndexKeyKind.Invalid
                    || !writer.Written[..extractedLength].StartsWith(writer.Written[extractedLength..]))
                    return member;
            }

            return null;
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Explains why the index would miss a row, or returns null. A row that cannot be deserialized has no value to compare.</summary>
    public abstract string? FindMismatch(ReadOnlySpan<byte> json);

    private static bool IsWallClockTime(object? key)
    {
        for (var i = 0; key is ITuple tuple && i < tuple.Length; i++)
        {
            if (IsWallClockTime(tuple[i]))
                return true;
        }

        return IndexTypes.GetKind(key) is DateTimeKind.Local or DateTimeKind.Unspecified;
    }
}

/// <inheritdoc/>
internal sealed class IndexBinding<TValue>(ulong tableId, bool isUnique, IndexMemberBinding[] members, ValueCodec<TValue> codec) : IndexBinding(tableId, isUnique, members)
{
    public override bool IsVerbatim { get; } = Array.TrueForAll(members, member => member.Member.IsInKey
        || (member.IsVerbatim && codec.Format.GetCodec<TValue>() is JsonDatumCodec<TValue> json && VerbatimMembers.HasStandardContracts(json.Options)));

    public override IndexValue[]? ReadMembers(TableItem row) => IndexTypes.Probe(() => codec.TryDecode(row.GetPart(1), out var value)
        ? Array.ConvertAll(Members, member => member.Describe(member.GetMember(value), row))
        : null);

    public override string? FindMismatch(ReadOnlySpan<byte> json)
    {
        try
        {
            return codec.TryDecode(json, out var value) && FindDifferentMember(json, value) is { } member
                ? $"The stored JSON of {member.Name} differs from the deserialized member, so an index would miss the row. Write the row with the "
                    + "value that this release reads, or index an auto-property of a built-in type."
                : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException) // the application's getter or converter must not stop the database
        {
            return $"Reading {Name} from the deserialized row throws {error.GetType().Name}. Write the row with a valid value.";
        }
    }
}

/// <summary>Connects an <see cref="IndexMember"/> to the application's types. The leaf is the scalar value at the end of the path.</summary>
/// <param name="Member">The replicated definition.</param>
/// <param name="Name">The C# name, such as "Order.Address.City".</param>
/// <param name="Path">The properties from the row's value to the leaf.</param>
/// <param name="KeyDepth">The number of properties that the application's lambda names. Further properties unwrap a strongly typed id.</param>
/// <param name="Leaf">The contract that serializes the leaf, or null for a member of the table's key, which has a built-in type.</param>
internal sealed record IndexMemberBinding(IndexMember Member, string Name, JsonPropertyInfo[] Path, int KeyDepth, JsonTypeInfo? Leaf)
{
    /// <summary>Whether the path and the leaf are verbatim (<see cref="VerbatimMembers"/>).</summary>
    public bool IsVerbatim { get; init; }

    /// <summary>Whether the member's type may consider values equal whose index keys differ, or has a <see cref="Compare"/>.</summary>
    public bool HasOwnEquality { get; init; }

    /// <summary>The order that the member's type defines, or null if it has none or is a built-in type.</summary>
    public Comparison<object>? Compare { get; init; }

    /// <summary>Whether the member is a <see cref="DateTime"/>, and local times differ from UTC on this machine.</summary>
    public bool ComparesWallClock { get; init; }

    // The application has asked for this order, so it replaces the order of the type.
    public IndexMemberBinding IgnoringCase() =>
        Member.Type is IndexType.String or IndexType.Scalar ? this with { Member = Member with { IgnoresCase = true }, Compare = null } : this;

    /// <summary>Returns what the application's lambda would return for a row's value.</summary>
    public object? GetMember(object? value) => Member.IsInKey ? null : Path.Take(KeyDepth).Aggregate(value, static (owner, step) => owner is null ? null : step.Get?.Invoke(owner));

    /// <summary>Pairs a value of the member with its index key. For a row, a member of the table's key is extracted from the row.</summary>
    public IndexValue Describe(object? value, TableItem? row = null)
    {
        var writer = new PostcardWriter([]);
        try
        {
            _ = row is not null && Member.IsInKey ? KeyFieldPath.WriteKey(Member, row.KeyBytes, ref writer) : WriteKey(GetLeaf(value, KeyDepth), ref writer);
            return new(value, writer.Written.ToArray(), HasOwnEquality ? value?.GetHashCode() ?? 0 : 0);
        }
        finally
        {
            writer.Dispose();
        }
    }

    /// <summary>Follows the path from the object at a depth. Returns null if an object on the path is null.</summary>
    public object? GetLeaf(object? value, int depth)
    {
        for (; depth < Path.Length && value is not null; depth++)
            value = Path[depth].Get?.Invoke(value);
        return value;
    }

    public byte[] Serialize(object? leaf) => leaf is null || Leaf is null ? [.. "null"u8] : JsonSerializer.SerializeToUtf8Bytes(leaf, Leaf);

    public IndexKeyKind WriteKey(object? leaf, ref PostcardWriter writer) =>
        leaf is not null && IndexTypes.TryWrite(ref writer, leaf, Member.IgnoresCase) ? IndexKeyKind.Value : Member.WriteKey(Serialize(leaf), ref writer);
}
