using System.Globalization;
using System.Numerics;
using System.Text.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Json;

/// <summary>
/// Validates JSON against the schema of a value type, and normalizes its names and scalars to the form that the application's deserializer
/// expects. For example, <c>{"color": "red"}</c> becomes <c>{"Color": 2}</c> if <c>Color</c> is an enum that is serialized as a number.
/// </summary>
/// <param name="schema">
/// The untrusted schema: a list of nodes, one per type, that refer to each other by index. A node's members are a record's properties, an
/// enum's values, the element of an option or sequence, or a map's key and value. Despite their names, two fields hold serializer settings
/// (constants of <see cref="JsonLayout"/>): a node's <c>Size</c>, and a property's <c>Tag</c>. An enum member's <c>Tag</c> is its number.
/// </param>
/// <param name="writer">Receives the result.</param>
internal sealed class SchemaNormalizer(Layout schema, Utf8JsonWriter writer)
{
    private static readonly CultureInfo InvariantCulture = CultureInfo.InvariantCulture;

    /// <exception cref="FormatException">The JSON is not a value of the type.</exception>
    public void Write(JsonElement json, int typeIndex, string path)
    {
        var node = schema.Nodes[typeIndex];
        if (node.Kind == NodeKind.Option && json.ValueKind != JsonValueKind.Null)
            node = schema.Nodes[node.Members[0].Type];
        switch (node.Kind, json.ValueKind)
        {
            case (NodeKind.Opaque or NodeKind.Option, _): // a type that the schema cannot describe, or an allowed null
                json.WriteTo(writer);
                break;
            case (NodeKind.Scalar or NodeKind.Enum or NodeKind.Flags, _):
                writer.WriteRawValue(NormalizeScalar(json, node) ?? throw CreateInvalidValueException(path, node));
                break;
            case (NodeKind.Sequence, JsonValueKind.Array):
                writer.WriteStartArray();
                foreach (var (index, element) in json.EnumerateArray().Index())
                    Write(element, node.Members[0].Type, string.Create(InvariantCulture, $"{path}[{index}]"));
                writer.WriteEndArray();
                break;
            case (NodeKind.Map or NodeKind.Record or NodeKind.Union, JsonValueKind.Object):
                writer.WriteStartObject();
                if (node.Kind == NodeKind.Map)
                    WriteEntries(json, node, path);
                else
                    WriteProperties(json, node, path);
                writer.WriteEndObject();
                break;
            default:
                throw CreateInvalidValueException(path, node);
        }
    }

    /// <summary>Whether an enum value, or a non-finite number such as NaN, is written as a string.</summary>
    private static bool IsWrittenByName(LayoutNode node) => node.Size == JsonLayout.UsesNames;

    private static FormatException CreateInvalidValueException(string path, LayoutNode node) => new($"{path} must be " + (node.Kind, node.Name) switch
    {
        (NodeKind.Enum or NodeKind.Flags, _) => $"one of {FormatMemberNames(node)}",
        (NodeKind.Scalar, nameof(DateTime) or nameof(DateTimeOffset)) => "a time such as \"2030-01-31T12:00:00Z\"",
        (NodeKind.Scalar, nameof(DateOnly)) => "a date such as \"2030-01-31\"",
        (NodeKind.Scalar, _) => $"a valid {node.Name}",
        (NodeKind.Sequence, _) => "an array",
        _ => "an object",
    });

    private static string FormatMemberNames(LayoutNode node) =>
        string.Join(", ", node.Members.Select(static member => member.Name).Where(static name => name is not ""));

    private static LayoutMember? FindMember(LayoutNode node, string name)
    {
        if (node.Members.FirstOrDefault(member => member.Name == name) is { } exactMatch)
            return exactMatch;
        var matches = node.Members.Where(member => member.Name.Equals(name, StringComparison.OrdinalIgnoreCase)).ToArray();
        return matches.Length == 1 ? matches[0] : null;
    }

    /// <summary>Returns the normalized JSON text of a scalar or an enum, or null if the value is invalid.</summary>
    private static string? NormalizeScalar(JsonElement json, LayoutNode node)
    {
        var text = JsonText.Unquote(json);
        if (node.IsEnum)
            return NormalizeEnum(text, node);
        var isString = json.ValueKind == JsonValueKind.String;
        return node.Name switch
        {
            nameof(String) => QuoteIfValid(isValid: true, text),
            nameof(Char) => QuoteIfValid(text.Length == 1, text),
            nameof(Boolean) when bool.TryParse(text, out var flag) => flag ? "true" : "false",
            nameof(Boolean) => null,
            nameof(Byte) => NormalizeInteger<byte>(),
            nameof(SByte) => NormalizeInteger<sbyte>(),
            nameof(Int16) => NormalizeInteger<short>(),
            nameof(UInt16) => NormalizeInteger<ushort>(),
            nameof(Int32) => NormalizeInteger<int>(),
            nameof(UInt32) => NormalizeInteger<uint>(),
            nameof(Int64) => NormalizeInteger<long>(),
            nameof(UInt64) => NormalizeInteger<ulong>(),
            nameof(Int128) => NormalizeInteger<Int128>(),
            nameof(UInt128) => NormalizeInteger<UInt128>(),
            nameof(Decimal) => NormalizeNumber<decimal>(),
            nameof(Double) => NormalizeNumber<double>(),
            nameof(Single) => NormalizeNumber<float>(),
            nameof(Half) => NormalizeNumber<Half>(),
            nameof(Guid) => QuoteIfValid(Guid.TryParse(text, out var id), id.ToString()),
            nameof(Uri) => QuoteIfValid(Uri.TryCreate(text, UriKind.RelativeOrAbsolute, out _), text),
            nameof(Version) => QuoteIfValid(Version.TryParse(text, out var version), $"{version}"),
            nameof(DateOnly) => QuoteIfValid(
                DateOnly.TryParseExact(text, ["yyyy-M-d", "yyyy/M/d"], InvariantCulture, DateTimeStyles.None, out var date),
                date.ToString("O", InvariantCulture)),
            nameof(TimeOnly) => QuoteIfValid(
                TimeOnly.TryParseExact(text, ["H:mm", "H:mm:ss.FFFFFFF"], InvariantCulture, DateTimeStyles.None, out var time),
                time.ToTimeSpan().ToString("c")),

            // Require a colon, because a bare number would be parsed as days.
            nameof(TimeSpan) => QuoteIfValid(
                TimeSpan.TryParseExact(text, "c", InvariantCulture, out var span) && text.Contains(':', StringComparison.Ordinal),
                span.ToString("c")),

            // A DateTimeOffset must specify its UTC offset. Otherwise, each replica would interpret it in the replica's local time zone.
            nameof(DateTimeOffset) => ScalarText.NormalizeTime(json, needsZone: true)?.GetRawText(),
            nameof(DateTime) => ScalarText.NormalizeTime(json, needsZone: false)?.GetRawText(),
            "Byte[]" or "Memory" or "ReadOnlyMemory" => QuoteIfValid(isString && json.TryGetBytesFromBase64(out _), text),
            "JsonObject" when json.ValueKind != JsonValueKind.Object => null,
            "JsonArray" when json.ValueKind != JsonValueKind.Array => null,
            "JsonValue" when json.ValueKind is JsonValueKind.Object or JsonValueKind.Array => null,
            _ => json.GetRawText(),
        };

        string? QuoteIfValid(bool isValid, string value) => isValid && isString ? JsonText.Quote(value) : null;

        string? NormalizeInteger<T>()
            where T : struct, INumber<T> => ScalarText.TryParseInteger(json, out T number) ? number.ToString(null, InvariantCulture) : null;

        string? NormalizeNumber<T>()
            where T : struct, INumber<T>
        {
            if (!ScalarText.TryParseNumber(text, out T number))
                return null;
            var formatted = number.ToString(null, InvariantCulture);
            return T.IsFinite(number) ? formatted : QuoteIfValid(IsWrittenByName(node), formatted);
        }
    }

    private static string? NormalizeEnum(string text, LayoutNode node)
    {
        if (decimal.TryParse(text, NumberStyles.Float, InvariantCulture, out var number))
            return decimal.IsInteger(number) && number is >= long.MinValue and <= long.MaxValue ? NormalizeEnumNumber((long)number, node) : null;

        var names = node.Kind == NodeKind.Flags ? text.Split(',', StringSplitOptions.TrimEntries) : [text];
        var members = names.Select(name => FindMember(node, name)).OfType<LayoutMember>().ToArray();
        if (members.Length < names.Length)
            return null;
        return IsWrittenByName(node)
            ? JsonText.Quote(string.Join(", ", members.Select(static member => member.Name)))
            : members.Aggregate(0L, static (mask, member) => mask | (long)member.Tag).ToString(InvariantCulture);
    }

    private static string? NormalizeEnumNumber(long number, LayoutNode node)
    {
        var bits = (ulong)number;
        if (node.Members.FirstOrDefault(member => member.Tag == bits) is { } declaredMember)
            return IsWrittenByName(node) ? JsonText.Quote(declaredMember.Name) : number.ToString(InvariantCulture);

        // Exported data may contain numbers that the enum does not declare, such as HTTP status codes. The schema lacks the enum's
        // underlying type, so accept only numbers that are certain to fit: up to the largest declared value, or up to 127.
        var maxSafeNumber = node.Members.Select(static member => (long)member.Tag).Append(sbyte.MaxValue).Max();
        var isInRange = number >= 0 && number <= maxSafeNumber;
        var declaredBits = node.Members.Aggregate(0UL, static (mask, member) => mask | member.Tag);
        var isFlagCombination = node.Kind == NodeKind.Flags && (bits & ~declaredBits) == 0;
        return isInRange || isFlagCombination ? number.ToString(InvariantCulture) : null;
    }

    private void WriteEntries(JsonElement json, LayoutNode node, string path)
    {
        var keyNode = schema.Nodes[node.Members[0].Type];
        if (keyNode.IsEnum)
            keyNode = keyNode with { Size = JsonLayout.UsesNames }; // as a dictionary key, an enum is written by name
        var seen = new HashSet<string>(StringComparer.Ordinal);
        foreach (var entry in json.EnumerateObject())
        {
            var quotedKey = JsonText.Quote(entry.Name);
            var key = NormalizeScalar(JsonElement.Parse(quotedKey), keyNode)
                ?? throw CreateInvalidValueException($"the key {quotedKey} of {path}", keyNode);
            if (!seen.Add(key))
                throw new FormatException($"{path} has the key {key} twice");
            writer.WritePropertyName(JsonText.Unquote(JsonElement.Parse(key)));
            Write(entry.Value, node.Members[1].Type, $"{path}[{quotedKey}]");
        }
    }

    /// <summary>
    /// Writes the type discriminator of a union (a polymorphic type), and returns the record that it selects. For <c>{"$type": "cat"}</c>,
    /// the union's node is named <c>$type</c> and the case <c>"cat"</c>, with the quotes. The case without a discriminator has an empty name.
    /// </summary>
    private LayoutNode WriteDiscriminator(JsonElement json, LayoutNode unionNode, string path)
    {
        var hasDiscriminator = json.TryGetProperty(unionNode.Name, out var value);
        var caseName = "";
        if (hasDiscriminator)
            caseName = value.ValueKind == JsonValueKind.String ? $"\"{JsonText.GetString(value)}\"" : value.GetRawText();
        var unionCase = unionNode.Members.FirstOrDefault(member => member.Name == caseName);
        if (unionCase is null || schema.Nodes[unionCase.Type] is not { Kind: NodeKind.Record } recordNode)
            throw new FormatException($"{path}.{unionNode.Name} must be one of {FormatMemberNames(unionNode)}");
        if (hasDiscriminator)
        {
            writer.WritePropertyName(unionNode.Name);
            value.WriteTo(writer);
        }

        return recordNode;
    }

    private void WriteProperties(JsonElement json, LayoutNode node, string path)
    {
        var discriminator = node.Kind == NodeKind.Union ? node.Name : null;
        if (discriminator is not null)
            node = WriteDiscriminator(json, node, path);

        var seen = new HashSet<LayoutMember>();
        string? unknownName = null;
        foreach (var property in json.EnumerateObject().Where(property => property.Name != discriminator))
        {
            if (FindMember(node, property.Name) is { } member)
            {
                if (!seen.Add(member))
                    throw new FormatException($"{path} has the property {member.Name} twice");
                writer.WritePropertyName(member.Name);
                Write(property.Value, member.Type, $"{path}.{member.Name}");
                continue;
            }

            unknownName = JsonText.Quote(property.Name);
            var isReservedName = discriminator is not null && property.Name.StartsWith('$'); // System.Text.Json treats it as metadata
            if (node.Size == JsonLayout.RejectsUnknown || isReservedName)
                throw new FormatException($"{path} has the unknown property {unknownName}; expected {FormatMemberNames(node)}");
            property.WriteTo(writer);
        }

        // Unknown properties are allowed, because another application version may have exported the data. But if a known property is also
        // missing, the unknown property is probably a misspelling. Computed properties are neither required nor optional, and may be missing.
        var mayBeMisspelled = unknownName is not null && node.Size == JsonLayout.SkipsUnknown;
        bool MustBePresent(LayoutMember member) => member.Tag == JsonLayout.RequiredTag || (mayBeMisspelled && member.Tag == JsonLayout.OptionalTag);
        if (node.Members.FirstOrDefault(member => !seen.Contains(member) && MustBePresent(member)) is not { } missingMember)
            return;
        var hint = mayBeMisspelled ? $", and has the unknown property {unknownName}" : "";
        throw new FormatException($"{path} lacks the property {missingMember.Name}{hint}");
    }
}
