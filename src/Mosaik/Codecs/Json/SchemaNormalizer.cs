using System.Globalization;
using System.Numerics;
using System.Text.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Json;

/// <summary>
/// Validates JSON against the schema of a value type, and normalizes its names and scalars to the form that the application's deserializer
/// expects.
/// </summary>
/// <param name="schema">An untrusted schema in the format of <see cref="JsonLayout"/>.</param>
/// <param name="writer">Receives the result.</param>
internal sealed class SchemaNormalizer(Layout schema, Utf8JsonWriter writer)
{
    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;

    /// <exception cref="FormatException">The JSON is not a value of the type.</exception>
    public void Write(JsonElement json, int type, string path)
    {
        var node = schema.Nodes[type];
        if (node.Kind == NodeKind.Option && json.ValueKind != JsonValueKind.Null)
            node = schema.Nodes[node.Members[0].Type];
        switch (node.Kind, json.ValueKind)
        {
            case (NodeKind.Opaque or NodeKind.Option, _):
                json.WriteTo(writer);
                break;
            case (NodeKind.Scalar or NodeKind.Enum or NodeKind.Flags, _):
                writer.WriteRawValue(ScalarOf(json, node) ?? throw Invalid(path, node));
                break;
            case (NodeKind.Sequence, JsonValueKind.Array):
                writer.WriteStartArray();
                foreach (var (index, element) in json.EnumerateArray().Index())
                    Write(element, node.Members[0].Type, string.Create(Invariant, $"{path}[{index}]"));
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
                throw Invalid(path, node);
        }
    }

    private static FormatException Invalid(string path, LayoutNode node) => new($"{path} must be " + (node.Kind, node.Name) switch
    {
        (NodeKind.Enum or NodeKind.Flags, _) => $"one of {NamesOf(node)}",
        (NodeKind.Scalar, nameof(DateTime) or nameof(DateTimeOffset)) => "a time such as \"2030-01-31T12:00:00Z\"",
        (NodeKind.Scalar, nameof(DateOnly)) => "a date such as \"2030-01-31\"",
        (NodeKind.Scalar, _) => $"a valid {node.Name}",
        (NodeKind.Sequence, _) => "an array",
        _ => "an object",
    });

    private static string NamesOf(LayoutNode node) => string.Join(", ", node.Members.Select(static member => member.Name).Where(static name => name is not ""));

    private static LayoutMember? Find(LayoutNode node, string name) => node.Members.FirstOrDefault(member => member.Name == name)
        ?? (node.Members.Where(member => member.Name.Equals(name, StringComparison.OrdinalIgnoreCase)).ToArray() is [var only] ? only : null);

    private static string? ScalarOf(JsonElement json, LayoutNode node)
    {
        var (text, isText) = (JsonText.Unquote(json), json.ValueKind == JsonValueKind.String);
        return node.IsEnum ? EnumOf(text, node) : node.Name switch
        {
            nameof(String) => Quoted(true, text),
            nameof(Char) => Quoted(text.Length == 1, text),
            nameof(Boolean) => !bool.TryParse(text, out var flag) ? null : flag ? "true" : "false",
            nameof(Byte) => Integer<byte>(),
            nameof(SByte) => Integer<sbyte>(),
            nameof(Int16) => Integer<short>(),
            nameof(UInt16) => Integer<ushort>(),
            nameof(Int32) => Integer<int>(),
            nameof(UInt32) => Integer<uint>(),
            nameof(Int64) => Integer<long>(),
            nameof(UInt64) => Integer<ulong>(),
            nameof(Int128) => Integer<Int128>(),
            nameof(UInt128) => Integer<UInt128>(),
            nameof(Decimal) => Number<decimal>(),
            nameof(Double) => Number<double>(),
            nameof(Single) => Number<float>(),
            nameof(Half) => Number<Half>(),
            nameof(Guid) => Quoted(Guid.TryParse(text, out var id), id.ToString()),
            nameof(Uri) => Quoted(Uri.TryCreate(text, UriKind.RelativeOrAbsolute, out _), text),
            nameof(Version) => Quoted(Version.TryParse(text, out var version), $"{version}"),
            nameof(DateOnly) => Quoted(DateOnly.TryParseExact(text, ["yyyy-M-d", "yyyy/M/d"], Invariant, DateTimeStyles.None, out var date), date.ToString("O", Invariant)),
            nameof(TimeOnly) => Quoted(TimeOnly.TryParseExact(text, ["H:mm", "H:mm:ss.FFFFFFF"], Invariant, DateTimeStyles.None, out var time), time.ToTimeSpan().ToString("c")),
            nameof(TimeSpan) => Quoted(TimeSpan.TryParseExact(text, "c", Invariant, out var span) && text.Contains(':', StringComparison.Ordinal), span.ToString("c")),

            // A DateTimeOffset must specify its UTC offset. Otherwise, each replica would interpret it in the replica's local time zone.
            nameof(DateTime) or nameof(DateTimeOffset) => ScalarText.NormalizeTime(json, needsZone: node.Name == nameof(DateTimeOffset))?.GetRawText(),
            "Byte[]" or "Memory" or "ReadOnlyMemory" => Quoted(isText && json.TryGetBytesFromBase64(out _), text),
            "JsonObject" when json.ValueKind != JsonValueKind.Object => null,
            "JsonArray" when json.ValueKind != JsonValueKind.Array => null,
            "JsonValue" when json.ValueKind is JsonValueKind.Object or JsonValueKind.Array => null,
            _ => json.GetRawText(),
        };

        string? Quoted(bool isValid, string value) => isValid && isText ? JsonText.Quote(value) : null;

        string? Integer<T>()
            where T : struct, INumber<T> => ScalarText.TryParseInteger(json, out T number) ? number.ToString(null, Invariant) : null;

        string? Number<T>()
            where T : struct, INumber<T> => !ScalarText.TryParseNumber(text, out T number) ? null
            : T.IsFinite(number) ? number.ToString(null, Invariant) : Quoted(node.Size == JsonLayout.UsesNames, number.ToString(null, Invariant));
    }

    private static string? EnumOf(string text, LayoutNode node)
    {
        if (decimal.TryParse(text, NumberStyles.Float, Invariant, out var number))
        {
            if (!decimal.IsInteger(number) || number is < long.MinValue or > long.MaxValue)
                return null;
            var (bits, all) = ((ulong)(long)number, node.Members.Aggregate(0UL, static (all, member) => all | member.Tag));
            var member = node.Members.FirstOrDefault(member => member.Tag == bits);

            // Exported data may contain numbers that the enum does not declare, such as HTTP status codes. The schema lacks the enum's
            // underlying type, so accept only numbers that are certain to fit.
            var isInRange = (number >= 0 && number <= node.Members.Select(static member => (long)member.Tag).Append(sbyte.MaxValue).Max())
                || (node.Kind == NodeKind.Flags && (bits & ~all) == 0);
            return member is not null && node.Size == JsonLayout.UsesNames ? JsonText.Quote(member.Name)
                : member is not null || isInRange ? ((long)bits).ToString(Invariant) : null;
        }

        var names = node.Kind == NodeKind.Flags ? text.Split(',', StringSplitOptions.TrimEntries) : [text];
        var members = names.Select(name => Find(node, name)).OfType<LayoutMember>().ToArray();
        return members.Length < names.Length ? null
            : node.Size == JsonLayout.UsesNames ? JsonText.Quote(string.Join(", ", members.Select(static member => member.Name)))
            : members.Aggregate(0L, static (all, member) => all | (long)member.Tag).ToString(Invariant);
    }

    private void WriteEntries(JsonElement json, LayoutNode node, string path)
    {
        var (keys, seen) = (schema.Nodes[node.Members[0].Type], new HashSet<string>(StringComparer.Ordinal));
        foreach (var entry in json.EnumerateObject())
        {
            var quoted = JsonText.Quote(entry.Name);
            var key = ScalarOf(JsonElement.Parse(quoted), keys.IsEnum ? keys with { Size = JsonLayout.UsesNames } : keys) ?? throw Invalid($"the key {quoted} of {path}", keys);
            writer.WritePropertyName(seen.Add(key) ? JsonText.Unquote(JsonElement.Parse(key)) : throw new FormatException($"{path} has the key {key} twice"));
            Write(entry.Value, node.Members[1].Type, $"{path}[{quoted}]");
        }
    }

    private void WriteProperties(JsonElement json, LayoutNode node, string path)
    {
        var discriminator = node.Kind == NodeKind.Union ? node.Name : null;
        if (discriminator is not null)
        {
            var isNamed = json.TryGetProperty(discriminator, out var given);
            var name = !isNamed ? "" : given.ValueKind == JsonValueKind.String ? $"\"{JsonText.StringOf(given)}\"" : given.GetRawText();
            node = node.Members.FirstOrDefault(member => member.Name == name) is { } derived && schema.Nodes[derived.Type] is { Kind: NodeKind.Record } record
                ? record
                : throw new FormatException($"{path}.{discriminator} must be one of {NamesOf(node)}");
            if (isNamed)
            {
                writer.WritePropertyName(discriminator);
                given.WriteTo(writer);
            }
        }

        var (seen, unknown) = (new HashSet<LayoutMember>(), (string?)null);
        foreach (var property in json.EnumerateObject().Where(property => property.Name != discriminator))
        {
            if (Find(node, property.Name) is { } member)
            {
                writer.WritePropertyName(seen.Add(member) ? member.Name : throw new FormatException($"{path} has the property {member.Name} twice"));
                Write(property.Value, member.Type, $"{path}.{member.Name}");
                continue;
            }

            unknown = JsonText.Quote(property.Name);
            if (node.Size == JsonLayout.RejectsUnknown || (discriminator is not null && property.Name.StartsWith('$')))
                throw new FormatException($"{path} has the unknown property {unknown}; expected {NamesOf(node)}");
            property.WriteTo(writer);
        }

        // Unknown properties are allowed, because another application version may have exported the data. But if a known property is also
        // missing, the unknown property is probably a misspelling.
        var isSuspect = unknown is not null && node.Size == JsonLayout.SkipsUnknown;
        if (node.Members.FirstOrDefault(member => !seen.Contains(member) && (member.Tag == JsonLayout.Required || (isSuspect && member.Tag == JsonLayout.Optional))) is { } missing)
            throw new FormatException($"{path} lacks the property {missing.Name}{(isSuspect ? $", and has the unknown property {unknown}" : "")}");
    }
}
