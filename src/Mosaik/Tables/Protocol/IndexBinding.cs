using System.Runtime.CompilerServices;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Connects an <see cref="IndexDefinition"/> to the application's types. It encodes the keys of queries, and verifies that the replicas extract
/// from a row's JSON the same key that the application sees in the deserialized value.
/// </summary>
internal abstract class IndexBinding(ulong tableId, bool isUnique, IndexMemberBinding[] members)
{
    public IndexDefinition Definition { get; } = new(tableId, isUnique, Array.ConvertAll(members, static member => member.Member));

    public string Name => Definition.Name;

    /// <summary>Whether all members are verbatim (<see cref="VerbatimMembers"/>), so that an explicit key always equals the deserialized members.</summary>
    public abstract bool IsVerbatim { get; }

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
            Definition.WriteKey(json, ref writer);
            var extractedLength = writer.Position;
            foreach (var member in members)
            {
                if (member.WriteKey(member.GetLeaf(value, depth: 0), ref writer) == IndexKeyKind.Invalid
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
}

/// <inheritdoc/>
internal sealed class IndexBinding<TValue>(ulong tableId, bool isUnique, IndexMemberBinding[] members, ValueCodec<TValue> codec) : IndexBinding(tableId, isUnique, members)
{
    public override bool IsVerbatim { get; } = Array.TrueForAll(members, static member => member.IsVerbatim)
        && codec.Format.GetCodec<TValue>() is JsonDatumCodec<TValue> json && VerbatimMembers.HasStandardContracts(json.Options);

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
/// <param name="Leaf">The contract that serializes the leaf.</param>
internal sealed record IndexMemberBinding(IndexMember Member, string Name, JsonPropertyInfo[] Path, int KeyDepth, JsonTypeInfo Leaf)
{
    /// <summary>Whether the path and the leaf are verbatim (<see cref="VerbatimMembers"/>).</summary>
    public bool IsVerbatim { get; init; }

    public IndexMemberBinding IgnoringCase() => this with { Member = Member with { IgnoresCase = Member.Type is IndexType.String or IndexType.Scalar } };

    /// <summary>Follows the path from the object at a depth. Returns null if an object on the path is null.</summary>
    public object? GetLeaf(object? value, int depth)
    {
        for (; depth < Path.Length && value is not null; depth++)
            value = Path[depth].Get?.Invoke(value);
        return value;
    }

    public byte[] Serialize(object? leaf) => leaf is null ? [.. "null"u8] : JsonSerializer.SerializeToUtf8Bytes(leaf, Leaf);

    public IndexKeyKind WriteKey(object? leaf, ref PostcardWriter writer) =>
        leaf is not null && IndexTypes.TryWrite(ref writer, leaf, Member.IgnoresCase) ? IndexKeyKind.Value : Member.WriteKey(Serialize(leaf), ref writer);
}
