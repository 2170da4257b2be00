using System.Net;
using System.Reflection;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Mosaik.Collections;
using Mosaik.Groups;
using static Mosaik.Architecture.Tests.Reference.ConfigurationPage;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates the JSON schema of <c>appsettings.json</c> from the keys that the host accepts, and the types and comments of their properties.</summary>
/// <remarks>
/// An editor must not mark a file that works. The host ignores the case of keys and values, reads every value as text, and treats a colon in a
/// key as nesting, so the schema allows all of that. <c>ConfigurationSchemaTests</c> compares the schema with the host.
/// </remarks>
internal static partial class ConfigurationSchema
{
    // The host trims white space and invisible characters.
    private const string Padding = "[^!-~]*";

    private const string Size = @"\+?[0-9.]+\s*([KkMmGgTt][Ii]?)?[Bb]?";

    private static readonly JsonSerializerOptions Compact = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public static string Generate()
    {
        var node = LoadType("NodeSettings");
        var nodeKeys = ReadKeys(node, "Names").Select(key => (key, key switch
        {
            "Groups" => DescribeNames("The settings of each group, by its name.", "mosaikGroup"),
            "Collections" => DescribeNames("The settings of each collection, table, database or work queue, by its name.", "mosaikCollection"),
            "Networks" => DescribeNames("The settings of each keyed node, by its service key.", "mosaikKeyedNode"),
            "Locks" => Refer("mosaikLocks"),
            _ => Describe(node, key),
        }));

        // Visual Studio merges the definitions of all packages by name, so each name has a prefix.
        return Format(new JsonObject
        {
            ["$schema"] = "http://json-schema.org/draft-07/schema#",
            ["$comment"] = "This file is generated. See CONTRIBUTING.md in the source repository of Mosaik.",
            ["type"] = "object",
            ["properties"] = new JsonObject { ["Mosaik"] = DescribeSection("The settings of the Mosaik node. See docs/reference/configuration.md.", [.. nodeKeys]) },
            ["definitions"] = new JsonObject(
            [
                Named("mosaikKeyedNode", DescribeSection("The settings of a keyed node.", [.. nodeKeys])),
                Named("mosaikGroup", DescribeReplication("The settings of a group.", [
                    ("Key", WithDescription(Text(), "The group key, which `GroupKey.Generate().ToSecretText()` generates. With a network key, no group key is needed.")),
                    ("Format", Describe(node, "Format", "How commands and queries are serialized. Default: the node's `Format`.")),
                    ("IgnoreLateWrites", Describe(typeof(GroupOptions), "IgnoreLateWrites"))])),
                Named("mosaikCollection", DescribeReplication("The settings of a collection, table, database or work queue.", [
                    ("Format", Describe(node, "Format", "How values are serialized. Default: the node's `Format`.")),
                    ("IgnoreLateWrites", Describe(typeof(CollectionOptions), "IgnoreLateWrites"))])),
                new("mosaikLocks", DescribeReplication("The settings of the group that holds the distributed locks.", [])),
            ]),
        }, depth: 0) + "\n";
    }

    private static JsonObject DescribeReplication(string description, (string Key, JsonObject Value)[] ownKeys) => DescribeSection(
        description, [.. ReadKeys(LoadType("ReplicationSettings"), "Keys").Select(static key => (key, Describe(typeof(ReplicationOptions), key))), .. ownKeys]);

    private static JsonObject DescribeSection(string description, (string Key, JsonObject Value)[] settings) => new()
    {
        ["description"] = description,
        ["type"] = new JsonArray("object", "null"),
        ["properties"] = new JsonObject(settings.Select(static setting => KeyValuePair.Create(setting.Key, (JsonNode?)setting.Value))),
        ["patternProperties"] = new JsonObject { [$"^({InAnyCase([.. settings.Select(static setting => setting.Key)])})(:|$)"] = new JsonObject() },
        ["additionalProperties"] = false,
    };

    // A key with a colon is either a name or the path of one setting.
    private static JsonObject DescribeNames(string description, string definition) => new()
    {
        ["description"] = description,
        ["type"] = new JsonArray("object", "null"),
        ["patternProperties"] = new JsonObject { [":"] = AnyOf(Refer(definition), []) },
        ["additionalProperties"] = Refer(definition),
    };

    // A name with a colon may be written as nested objects, so an unknown key is valid if it holds such a section again.
    private static KeyValuePair<string, JsonNode?> Named(string definition, JsonObject section)
    {
        section["additionalProperties"] = Refer(definition);
        section["errorMessage"] = "This key is not a known setting here.";
        return new(definition, section);
    }

    private static JsonObject Describe(Type type, string key, string? description = null)
    {
        var property = type.GetProperty(key);
        Assert.True(property is not null, $"{type.Name} has no property for the key {key}.");
        var value = key switch
        {
            "Replicas" => Number(Matching("0*[1-9][0-9]*", "a positive number"), "integer", 1, int.MaxValue),
            "MaxDatagramSize" => Number(Matching(Size, "a number of bytes"), "integer", 0, long.MaxValue),
            "MemoryQuota" or "DiskQuota" =>
                Number(Matching($@"{InAnyCase("off")}|{Size}|\+?[0-9.]+\s*%", "a percentage, a size such as 512MiB, or off"), "integer", 1_000_000, long.MaxValue),
            _ => Describe(Nullable.GetUnderlyingType(property.PropertyType) ?? property.PropertyType),
        };
        return WithDescription(value, description ?? LinkPattern().Replace(XmlDocumentation.Describe(property), "docs/${path}").Replace("\\|", "|", StringComparison.Ordinal));
    }

    private static JsonObject Describe(Type type) => type switch
    {
        _ when type == typeof(bool) => Suggest([true, false], Number(Matching(InAnyCase("true", "false", "yes", "no", "on", "off", "1", "0"), "true or false"), "integer", 0, 1)),
        _ when type == typeof(TimeSpan) => Number(
            Matching($@"[0-9.]+((:[0-9.]+){{2,3}})?|[Pp]?[Tt]?([0-9.]+\s*({DurationUnits()})\s*[Tt]?)+", "a duration such as 500ms, 1m30s or 30d"), "number", 0.001m, 365 * 24 * 3600),
        _ when type == typeof(IPEndPoint) => DescribeAddress(),
        _ when type == typeof(IReadOnlyList<IPEndPoint>) => List(DescribeAddress(), DescribeAddress()),
        _ when type.IsEnum && type.IsDefined(typeof(FlagsAttribute)) =>
            List(Matching(InAnyCase(Enum.GetNames(type)), $"a list of {string.Join(", ", Enum.GetNames(type))}"), Choose(Enum.GetNames(type))),
        _ when type.IsEnum => Choose(Enum.GetNames(type)),
        { Name: "DatumFormat" } => Choose(["Json", "Postcard"]),
        { Name: nameof(Safety) } => Suggest(["Available", "Majority:3", "Majority:5"], Matching(
            $@"{InAnyCase("Available")}|{InAnyCase("Majority")}(\s*:\s*0*[1-9][0-9]*){{1,2}}|{InAnyCase("Strict")}\s*:[^:]+", "Available, Majority:VOTERS or Strict:ID,ID")),
        { Name: "IReadOnlyList`1" } => new() { ["items"] = Text(), ["additionalProperties"] = Text() },
        { Name: nameof(String) or "SecretKey" or "UniqueId" } => Text(),
        _ => throw new NotSupportedException($"The schema has no rule for a setting of the type {type}. Add one to {nameof(ConfigurationSchema)}."),
    };

    // A port without an address is the usual mistake. .NET reads any other number as an address.
    private static JsonObject DescribeAddress()
    {
        var value = Matching(@"(?![0-9]{1,4}\s*(,|$))[0-9A-Fa-fXx.:\[\]]+(%[^,]*)?", "an IP address with a port, such as 0.0.0.0:7001");
        value["not"] = new JsonObject { ["type"] = "integer", ["maximum"] = ushort.MaxValue };
        return WithTypes(value, "number");
    }

    private static string DurationUnits() => InAnyCase("ms", "milliseconds?", "s", "secs?", "seconds?", "m", "mins?", "minutes?", "h", "hrs?", "hours?", "d", "days?", "w", "weeks?");

    // Numbers and Booleans are read as text too, but a list of types would make editors suggest true and false.
    private static JsonObject Text() => new() { ["maxItems"] = 0, ["maxProperties"] = 0 };

    // Visual Studio Code shows errorMessage instead of the pattern. Validators ignore that keyword.
    private static JsonObject Matching(string pattern, string expected) =>
        new() { ["type"] = new JsonArray("string", "null"), ["errorMessage"] = $"The value must be {expected}.", ["pattern"] = $"^{Padding}(({pattern}){Padding})?$" };

    private static JsonObject Choose(string[] names) => Suggest([.. names], Matching(InAnyCase(names), $"one of {string.Join(", ", names)}"));

    private static JsonObject Suggest(JsonNode?[] values, JsonObject others) => AnyOf(new() { ["enum"] = new JsonArray(values) }, others);

    private static JsonObject Number(JsonObject value, string type, decimal minimum, decimal maximum)
    {
        (value["minimum"], value["maximum"]) = (minimum, maximum);
        return WithTypes(value, type);
    }

    // A list is an array, an object whose keys are indexes, or one string in which the pattern of an item repeats after each comma.
    private static JsonObject List(JsonObject value, JsonObject item)
    {
        value["pattern"] = $"^({Assert.IsType<string>((string?)value["pattern"])[1..^1]}(,|$))+$";
        (value["items"], value["additionalProperties"]) = (item, item.DeepClone());
        return WithTypes(value, "array", "object");
    }

    private static JsonObject WithTypes(JsonObject value, params string[] types)
    {
        Array.ForEach(types, type => Assert.IsType<JsonArray>(value["type"]).Add((JsonNode)type));
        return value;
    }

    private static JsonObject AnyOf(JsonObject first, JsonObject second) => new() { ["anyOf"] = new JsonArray(first, second) };

    private static JsonObject Refer(string definition) => new() { ["$ref"] = $"#/definitions/{definition}" };

    private static JsonObject WithDescription(JsonObject value, string description)
    {
        value.Insert(0, "description", description);
        return value;
    }

    // The regular expressions of JSON Schema have no option to ignore case.
    private static string InAnyCase(params string[] words) =>
        string.Concat(string.Join('|', words).Select(static c => char.IsAsciiLetter(c) ? $"[{char.ToUpperInvariant(c)}{char.ToLowerInvariant(c)}]" : $"{c}"));

    // Each setting has one line, so that a change to one setting is a change to one line.
    private static string Format(JsonNode? node, int depth) => node is JsonObject { Count: > 0 } members && depth < 4
        ? $"{{\n{string.Join(",\n", members.Select(member => $"{new string(' ', 2 * (depth + 1))}{JsonValue.Create(member.Key).ToJsonString(Compact)}: {Format(member.Value, depth + 1)}"))}"
            + $"\n{new string(' ', 2 * depth)}}}"
        : JsonSerializer.Serialize(node, Compact);

    [GeneratedRegex(@"\[[^\]]+\]\(\.\./(?<path>[^)]+)\)")]
    private static partial Regex LinkPattern();
}
