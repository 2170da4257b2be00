using System.Collections.Immutable;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// Encodes a filter as an extension block that follows the network and stream ids in the consumer's handshake. The block is ignored by Rust
/// mosaik 0.3.18.
/// </summary>
/// <remarks>
/// <code>
/// "crit" | version 1 | postcard: conditions: [(member: string, form: 0 any of (values: [bytes])
/// | 1 range (from: Option&lt;bytes&gt;, to: Option&lt;bytes&gt;))]
/// </code>
/// A producer confirms that it applies the filter by sending the five-byte prefix after the ids in its StartStream response. Otherwise, the
/// consumer applies the filter. For an empty filter, neither the block nor the confirmation is sent, so the handshake is the same as a Rust
/// consumer's. An unknown block or version means no filter. A version 1 block that is malformed or exceeds the limits of
/// <see cref="Criteria"/> is a protocol violation.
/// </remarks>
internal static class CriteriaCodec
{
    private const uint AnyOfVariant = 0, RangeVariant = 1, VariantCount = 2;

    /// <summary>The prefix of a block. A producer sends the prefix alone to confirm the filter.</summary>
    public static ReadOnlySpan<byte> BlockPrefix => "crit\x01"u8;

    /// <summary>Encodes the block. It is empty if there are no conditions.</summary>
    public static byte[] Encode(ImmutableArray<Criterion> conditions)
    {
        if (conditions.IsEmpty)
            return [];
        var writer = new PostcardWriter(stackalloc byte[512]);
        writer.WriteRaw(BlockPrefix);
        writer.WriteCount(conditions.Length);
        foreach (var condition in conditions)
            Write(ref writer, condition);
        return writer.ToArrayAndDispose();
    }

    /// <summary>Decodes the bytes after the handshake's ids. Returns false if the block is malformed.</summary>
    public static bool TryDecode(ReadOnlySpan<byte> extension, out Criteria criteria)
    {
        criteria = Criteria.Default;
        if (!extension.StartsWith(BlockPrefix))
            return true;
        if (extension.Length > Criteria.MaxBytes)
            return false;
        var reader = new PostcardReader(extension[BlockPrefix.Length..]);
        var conditions = reader.ReadList(Criteria.MaxConditions, ReadCondition, minItemBytes: 2);
        if (!reader.Require(conditions.Length > 0))
            return false;
        criteria = Criteria.FromWire([.. conditions]);
        return true;
    }

    private static void Write(ref PostcardWriter writer, Criterion condition)
    {
        writer.WriteString(condition.Member);
        writer.WriteVariant(condition.AnyOf.IsEmpty ? RangeVariant : AnyOfVariant);
        if (condition.AnyOf.IsEmpty)
        {
            WriteBound(ref writer, condition.From);
            WriteBound(ref writer, condition.To);
            return;
        }

        writer.WriteCount(condition.AnyOf.Length);
        foreach (var value in condition.AnyOf)
            writer.WriteBytes(value);
    }

    private static void WriteBound(ref PostcardWriter writer, byte[]? value)
    {
        writer.WriteOption(value is not null);
        if (value is not null)
            writer.WriteBytes(value);
    }

    private static Criterion ReadCondition(ref PostcardReader reader)
    {
        var start = reader.Position;
        var member = reader.ReadString(int.MaxValue);
        reader.Require(reader.Position - start <= Criteria.MaxMemberBytes + 2); // the length prefix has up to 2 bytes
        var condition = reader.ReadUInt32(VariantCount - 1) == AnyOfVariant
            ? new Criterion { Member = member, AnyOf = [.. reader.ReadList(Criteria.MaxValues, ReadValue)] }
            : new Criterion { Member = member, From = ReadBound(ref reader), To = ReadBound(ref reader) };
        reader.Require(condition is not { AnyOf.IsEmpty: true, From: null, To: null });
        return condition;
    }

    private static byte[] ReadValue(ref PostcardReader reader) => reader.ReadBytes(Criteria.MaxValueBytes).ToArray();

    private static byte[]? ReadBound(ref PostcardReader reader) => reader.ReadBool() ? ReadValue(ref reader) : null;
}
