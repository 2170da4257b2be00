using System.Globalization;
using System.Text.Json;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Codecs.Json;

/// <summary>
/// Converts one value from postcard (a binary format without field names) to JSON, using a layout (schema) instead of a .NET type. The bytes
/// and the layout are untrusted. A layout is a list of nodes, one per type, that refer to each other by index. A node's members are a
/// record's fields, the cases of an enum or union, the element of an option or sequence, or a map's key and value.
/// </summary>
internal sealed class LayoutDecoder(Layout layout, Utf8JsonWriter json)
{
    /// <summary>The encoding of a null string inside a sequence or map.</summary>
    public static ReadOnlySpan<byte> NullString => [0x01, 0xff];

    private long _remainingSteps;
    private int _depth;

    public static bool IsScalar(LayoutNode node, string name) => node.Kind == NodeKind.Scalar && node.Name == name;

    /// <summary>Writes the value.</summary>
    /// <exception cref="FormatException">The layout does not describe all of the bytes.</exception>
    public void Decode(ReadOnlySpan<byte> bytes, int typeIndex)
    {
        // Limits the work, because zero-length elements could otherwise produce unbounded output. Each value, however nested, takes one step.
        const long StepsPerEmptyElement = 4, StepsPerByte = 16;
        _remainingSteps = (StepsPerEmptyElement * PostcardReader.MaxEmptyElements) + (StepsPerByte * bytes.Length);
        DecodeToEnd(bytes, typeIndex, isOutermost: true);
    }

    private static void Require(bool condition)
    {
        if (!condition)
            throw new FormatException("The bytes do not match the layout.");
    }

    private static string? FindEnumName(LayoutNode node, ulong value)
    {
        if (node.Members.FirstOrDefault(member => member.Tag == value) is { } exactMember)
            return exactMember.Name;
        var flags = node.Members.Where(member => (member.Tag & value) != 0).ToList();
        var coveredBits = flags.Aggregate(0UL, static (mask, flag) => mask | flag.Tag);
        var isFlagCombination = node.Kind == NodeKind.Flags && value != 0 && coveredBits == value;
        return isFlagCombination ? string.Join(", ", flags.Select(static flag => flag.Name)) : null;
    }

    private void DecodeToEnd(ReadOnlySpan<byte> bytes, int typeIndex, bool isOutermost)
    {
        var reader = new PostcardReader(bytes);
        Decode(ref reader, typeIndex, isOutermost);
        Require(reader.IsAtEnd);
    }

    private void Decode(ref PostcardReader reader, int typeIndex, bool isOutermost = false)
    {
        _remainingSteps--;
        _depth++;
        Require(_remainingSteps > 0 && _depth < JsonText.MaxDepth);
        var node = layout.Nodes[typeIndex];
        switch (node.Kind)
        {
            case NodeKind.Signed:
                Require(reader.TryReadInt128(out var signed));
                json.WriteRawValue(signed.ToString(CultureInfo.InvariantCulture));
                break;
            case NodeKind.Unsigned:
                Require(reader.TryReadUInt128(out var unsigned));
                json.WriteRawValue(unsigned.ToString(CultureInfo.InvariantCulture));
                break;
            case NodeKind.Enum or NodeKind.Flags:
                Require(reader.TryReadUInt64(out var value));
                json.WriteStringValue(FindEnumName(node, value) ?? LayoutText.FormatTag(value));
                break;
            case NodeKind.Option:
                DecodeOption(ref reader, node);
                break;
            case NodeKind.Sequence or NodeKind.Set or NodeKind.Array:
                DecodeElements(ref reader, node);
                break;
            case NodeKind.Map:
                DecodeMap(ref reader, node);
                break;
            case NodeKind.Record:
                DecodeRecord(ref reader, node, isOutermost);
                break;
            case NodeKind.Union:
                DecodeUnion(ref reader, node, isOutermost);
                break;
            default:
                Require(JsonScalarConverter.Find(node) is { } scalar && scalar.TryDecode(ref reader, json));
                break;
        }

        _depth--;
    }

    private void DecodeOption(ref PostcardReader reader, LayoutNode node)
    {
        Require(reader.TryReadOption(out var isSome));
        if (isSome)
            Decode(ref reader, node.Members[0].Type);
        else
            json.WriteNullValue();
    }

    private void DecodeElement(ref PostcardReader reader, int typeIndex)
    {
        if (IsScalar(layout.Nodes[typeIndex], "string") && reader.Unread.StartsWith(NullString) && reader.TryReadRaw(NullString.Length, out _))
            json.WriteNullValue();
        else
            Decode(ref reader, typeIndex);
    }

    private void DecodeElements(ref PostcardReader reader, LayoutNode node)
    {
        var count = (uint)node.Size; // an array has a fixed length; other collections start with their length
        if (node.Kind != NodeKind.Array)
            Require(reader.TryReadUInt32(out count) && count <= int.MaxValue);
        if (node.Kind != NodeKind.Set && IsScalar(layout.Nodes[node.Members[0].Type], "byte"))
        {
            Require(reader.TryReadRaw((int)count, out var bytes));
            json.WriteBase64StringValue(bytes);
            return;
        }

        json.WriteStartArray();
        for (; count > 0; count--)
            DecodeElement(ref reader, node.Members[0].Type);
        json.WriteEndArray();
    }

    private void DecodeMap(ref PostcardReader reader, LayoutNode node)
    {
        Require(reader.TryReadUInt32(out var count));
        if (IsScalar(layout.Nodes[node.Members[0].Type], "string"))
        {
            json.WriteStartObject();
            for (; count > 0; count--)
            {
                Require(reader.TryReadUtf8(out var key));
                json.WritePropertyName(key);
                DecodeElement(ref reader, node.Members[1].Type);
            }

            json.WriteEndObject();
            return;
        }

        // JSON property names must be strings, so other maps become arrays of [key, value] pairs.
        json.WriteStartArray();
        for (; count > 0; count--)
        {
            json.WriteStartArray();
            Decode(ref reader, node.Members[0].Type);
            DecodeElement(ref reader, node.Members[1].Type);
            json.WriteEndArray();
        }

        json.WriteEndArray();
    }

    private void DecodeRecord(ref PostcardReader reader, LayoutNode node, bool isOutermost)
    {
        json.WriteStartObject();
        for (var i = 0; i < node.Members.Length; i++)
        {
            // Another release may have written the outermost record without its trailing fields. Leave out those that this release has
            // removed, and use the default values of the others.
            var member = node.Members[i];
            var isOmitted = isOutermost && reader.IsAtEnd;
            if (isOmitted && node.Members.Skip(i).All(static laterMember => laterMember.IsRemoved))
                break;
            json.WritePropertyName(member.Name);
            if (isOmitted && member.Default is { } defaultBytes)
                DecodeToEnd(defaultBytes, member.Type, isOutermost: false);
            else
                Decode(ref reader, member.Type);
        }

        json.WriteEndObject();
    }

    private void DecodeUnion(ref PostcardReader reader, LayoutNode node, bool isOutermost)
    {
        Require(reader.TryReadUInt32(out var tag));
        var member = node.Members.FirstOrDefault(member => member.Tag == tag) ?? throw new FormatException("The layout lacks a case.");
        json.WriteStartObject();
        json.WritePropertyName(member.Name);
        Decode(ref reader, member.Type, isOutermost);
        json.WriteEndObject();
    }
}
