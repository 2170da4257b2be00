using System.Globalization;
using System.Text.Json;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Codecs.Json;

/// <summary>
/// Converts JSON to the binary postcard format, using a layout (schema) instead of a .NET type. The inverse of <see cref="LayoutDecoder"/>.
/// </summary>
/// <param name="layout">
/// The untrusted layout: a list of nodes, one per type, which refer to each other by index. A node's members are a record's fields, an
/// enum's or union's tagged cases, a map's key and value, or a collection's element.
/// </param>
/// <param name="allowsRemovedMembers">
/// Whether to accept enum members and union cases that the application has removed, which only its other releases can read.
/// </param>
internal sealed class LayoutEncoder(Layout layout, bool allowsRemovedMembers = false)
{
    // The field names from the root to the current value. An exception leaves the path in place, so that the error message can include it.
    private readonly List<string> _path = [];
    private int _depth;

    /// <exception cref="FormatException">The JSON is not a value of the type. The message names the invalid field.</exception>
    public byte[] Encode(JsonElement json, int typeIndex)
    {
        var writer = new PostcardWriter([]);
        try
        {
            Encode(json, typeIndex, ref writer, isOutermost: true);
            return writer.Written.ToArray();
        }
        catch (Exception error) when (error is FormatException or PostcardEncodeException or InvalidOperationException)
        {
            throw new FormatException(_path.Count > 0 ? $"{string.Join('.', _path)}: {error.Message}" : error.Message, error);
        }
        finally
        {
            writer.Dispose();
        }
    }

    public static LayoutMember GetMember(LayoutNode node, string name) =>
        node.Members.FirstOrDefault(member => member.Name == name)
        ?? node.Members.FirstOrDefault(member => member.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
        ?? throw new FormatException(
            $"{node.Name} has no member '{name}'; it has {string.Join(", ", node.Members.Select(static member => member.Name))}");

    /// <summary>Parses a number, a member name or, for flags, comma-separated names.</summary>
    private static ulong ParseEnumValue(LayoutNode node, string text)
    {
        if (!long.TryParse(text, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number))
        {
            return node.Kind == NodeKind.Enum
                ? GetMember(node, text).Tag
                : text.Split(',', StringSplitOptions.TrimEntries).Aggregate(0UL, (mask, name) => mask | GetMember(node, name).Tag);
        }

        var value = unchecked((ulong)number);
        var isKnown = node.Kind == NodeKind.Enum
            ? value == 0 || node.Members.Any(member => member.Tag == value)
            : (value & ~node.Members.Aggregate(0UL, static (mask, bit) => mask | bit.Tag)) == 0;
        return isKnown ? value : throw new FormatException($"{node.Name} has no value {text}");
    }

    private static void EncodeInteger(JsonElement json, LayoutNode node, ref PostcardWriter writer)
    {
        var bitWidth = node.Size;
        if (node.Kind == NodeKind.Signed && ScalarText.TryParseInteger(json, out Int128 signed) && FitsSigned(signed))
            writer.WriteInt128(signed);
        else if (node.Kind == NodeKind.Unsigned && ScalarText.TryParseInteger(json, out UInt128 unsigned) && FitsUnsigned(unsigned))
            writer.WriteUInt128(unsigned);
        else
            throw CreateInvalidValueException(node.Name, json);

        bool FitsSigned(Int128 value) => (value < 0 ? ~value : value) >> (bitWidth - 1) == 0;
        bool FitsUnsigned(UInt128 value) => value >> (bitWidth - 1) <= 1; // a shift by the full 128 bits would wrap around to no shift
    }

    private static void EncodeScalar(JsonElement json, LayoutNode node, ref PostcardWriter writer)
    {
        var scalar = JsonScalarConverter.Find(node)
            ?? throw new FormatException($"{node.Name} has a custom converter, so the whole value must be given in Base64");
        try
        {
            scalar.Encode(json, ref writer);
        }
        catch (Exception error) when (error is FormatException or OverflowException)
        {
            throw CreateInvalidValueException(node.Name, json);
        }
    }

    private static FormatException CreateInvalidValueException(string expectedType, JsonElement json) =>
        new($"{(json.GetRawText() is { Length: <= 60 } text ? text : "the value")} is not a valid {expectedType}");

    private static JsonElement RequireKind(JsonValueKind kind, JsonElement json) =>
        json.ValueKind == kind ? json : throw CreateInvalidValueException(kind == JsonValueKind.Array ? "JSON array" : "JSON object", json);

    private void Encode(JsonElement json, int typeIndex, ref PostcardWriter writer, bool isOutermost = false)
    {
        if (++_depth >= JsonText.MaxDepth)
            throw new FormatException("the value is nested too deeply");
        var node = layout.Nodes[typeIndex];
        if (!allowsRemovedMembers && node.IsTagged)
            node = node with { Members = node.Members.RemoveAll(static member => member.IsRemoved) };

        // Count the nesting levels as the application's converters do, because they refuse to read beyond their limit.
        var isNested = node.Kind is NodeKind.Sequence or NodeKind.Set or NodeKind.Array or NodeKind.Map or NodeKind.Record;
        if (isNested)
            writer.Enter();
        switch (node.Kind)
        {
            case NodeKind.Signed or NodeKind.Unsigned:
                EncodeInteger(json, node, ref writer);
                break;
            case NodeKind.Enum or NodeKind.Flags:
                writer.WriteUInt64(ParseEnumValue(node, JsonText.Unquote(json)));
                break;
            case NodeKind.Option:
                writer.WriteOption(json.ValueKind != JsonValueKind.Null);
                if (json.ValueKind != JsonValueKind.Null)
                    Encode(json, node.Members[0].Type, ref writer);
                break;
            case NodeKind.Sequence or NodeKind.Set or NodeKind.Array:
                EncodeElements(json, node, ref writer);
                break;
            case NodeKind.Map:
                EncodeMap(json, node, ref writer);
                break;
            case NodeKind.Record:
                EncodeRecord(RequireKind(JsonValueKind.Object, json), node, ref writer, isOutermost);
                break;
            case NodeKind.Union:
                EncodeUnion(RequireKind(JsonValueKind.Object, json), node, ref writer, isOutermost);
                break;
            default:
                EncodeScalar(json, node, ref writer);
                break;
        }

        if (isNested)
            writer.Leave();
        _depth--;
    }

    private void EncodeElement(JsonElement json, int typeIndex, ref PostcardWriter writer)
    {
        // A null string in a collection has a special encoding. The layout marks a string that allows null with a code in its Size field.
        if (json.ValueKind == JsonValueKind.Null
            && layout.Nodes[typeIndex] is { Kind: NodeKind.Scalar, Name: "string", Size: BuiltInLayouts.NullableString })
            writer.WriteRaw(LayoutDecoder.NullString);
        else
            Encode(json, typeIndex, ref writer);
    }

    private void EncodeElements(JsonElement json, LayoutNode node, ref PostcardWriter writer)
    {
        var typeIndex = node.Members[0].Type;
        var isByteArray = node.Kind != NodeKind.Set && LayoutDecoder.IsScalar(layout.Nodes[typeIndex], "byte");
        byte[]? bytes = null;
        if (isByteArray && (json.ValueKind != JsonValueKind.String || !json.TryGetBytesFromBase64(out bytes)))
            throw CreateInvalidValueException("Base64 string", json);
        var count = bytes?.Length ?? RequireKind(JsonValueKind.Array, json).GetArrayLength();
        if (node.Kind != NodeKind.Array) // an array has a fixed length, which is not written
            writer.WriteCount(count);
        else if (count != node.Size)
            throw new FormatException(string.Create(CultureInfo.InvariantCulture, $"expected {node.Size} elements, not {count}"));
        if (bytes is not null)
        {
            writer.WriteRaw(bytes);
            return;
        }

        foreach (var element in json.EnumerateArray())
            EncodeElement(element, typeIndex, ref writer);
    }

    // A map with string keys is a JSON object. Any other map is an array of [key, value] pairs.
    private void EncodeMap(JsonElement json, LayoutNode node, ref PostcardWriter writer)
    {
        var (keyType, valueType) = (node.Members[0].Type, node.Members[1].Type);
        if (LayoutDecoder.IsScalar(layout.Nodes[keyType], "string"))
        {
            writer.WriteCount(RequireKind(JsonValueKind.Object, json).GetPropertyCount());
            foreach (var entry in json.EnumerateObject())
            {
                writer.WriteString(entry.Name);
                EncodeElement(entry.Value, valueType, ref writer);
            }

            return;
        }

        writer.WriteCount(RequireKind(JsonValueKind.Array, json).GetArrayLength());
        foreach (var pair in json.EnumerateArray())
        {
            if (pair.ValueKind != JsonValueKind.Array || pair.GetArrayLength() != 2)
                throw CreateInvalidValueException("pair of a key and a value", pair);
            Encode(pair[0], keyType, ref writer);
            EncodeElement(pair[1], valueType, ref writer);
        }
    }

    private void EncodeRecord(JsonElement json, LayoutNode node, ref PostcardWriter writer, bool isOutermost)
    {
        Dictionary<string, JsonElement> unwrittenProperties = new(StringComparer.Ordinal);
        foreach (var property in json.EnumerateObject())
        {
            if (!unwrittenProperties.TryAdd(GetMember(node, property.Name).Name, property.Value))
                throw new FormatException($"'{property.Name}' is given twice");
        }

        for (var i = 0; i < node.Members.Length; i++)
        {
            var member = node.Members[i];
            // Removed fields can be omitted only at the end of the outermost record, where no other data follows.
            if (isOutermost && unwrittenProperties.Count == 0 && node.Members.Skip(i).All(static laterMember => laterMember.IsRemoved))
                break;
            _path.Add(member.Name);
            if (unwrittenProperties.Remove(member.Name, out var value))
                Encode(value, member.Type, ref writer);
            else if (member.Default is { } bytes)
                writer.WriteRaw(bytes);
            else if (layout.Nodes[member.Type].Kind == NodeKind.Option)
                writer.WriteOption(false);
            else
                throw new FormatException("this member is required");
            _path.RemoveAt(_path.Count - 1);
        }
    }

    private void EncodeUnion(JsonElement json, LayoutNode node, ref PostcardWriter writer, bool isOutermost)
    {
        if (json.GetPropertyCount() != 1)
            throw new FormatException($"expected an object with one property, which names a case of {node.Name}");
        var property = json.EnumerateObject().First();
        var member = GetMember(node, property.Name);
        writer.WriteUInt64(member.Tag);
        Encode(property.Value, member.Type, ref writer, isOutermost);
    }
}
