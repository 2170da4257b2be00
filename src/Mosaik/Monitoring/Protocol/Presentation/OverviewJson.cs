using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Monitoring.Protocol.Presentation;

/// <summary>Formats a network overview as one line of JSON for scripts, and defines the values that other commands share with it.</summary>
internal static class OverviewJson
{
    private static readonly JsonTypeInfo<StatusJson> Contract =
        CreateContract(StatusJsonContext.Default.WithAddedModifier(RemoveDashboardFields), static number => Math.Round(number, 3));

    public static string Format(NetworkOverview overview, bool isHealthOnly = false, Guid? cluster = null)
    {
        var status = new StatusJsonBuilder(overview).Build() with { ClusterId = cluster };
        return JsonSerializer.Serialize(isHealthOnly ? status with { Nodes = null, Streams = null, Functions = null, Groups = null, Collections = null } : status, Contract);
    }

    public static JsonTypeInfo<StatusJson> CreateContract(IJsonTypeInfoResolver resolver, Func<double, double> round) => new JsonSerializerOptions
    {
        TypeInfoResolver = resolver,
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        Converters = { new RoundingConverter(round) },
    }.GetTypeInfo<StatusJson>();

    /// <summary>
    /// Returns the value of a group's <c>name</c> field. The value is "name: type" if the user has supplied the group's name, and otherwise
    /// only the type.
    /// </summary>
    public static string GetJsonValue(GroupView group, NetworkOverview overview) =>
        group.Store is { } store && overview.UserSuppliedNames.TryGetValue(store, out var name) ? $"{name}: {group.Type}" : group.Type;

    /// <summary>Returns the names of the running nodes by their version of Mosaik.</summary>
    public static List<IGrouping<string, string>> GetVersions(NetworkOverview overview) =>
    [
        .. overview.Nodes.Where(static node => node is { State: NodeState.Up, Version.Length: > 0 })
            .GroupBy(static node => node.Version ?? "", static node => node.Name, StringComparer.Ordinal).OrderBy(static nodes => nodes.Key, Phrases.NaturalOrder),
    ];

    public static IEnumerable<(NodeView Node, string Resource, Usage Usage)> GetQuotas(NetworkOverview overview)
    {
        foreach (var node in overview.Nodes)
        {
            if (node.Quotas?.Memory is { HasLimit: true } memory)
                yield return (node, "memory", memory);
            if (node.Quotas?.Disk is { HasLimit: true } disk)
                yield return (node, "disk", disk);
        }
    }

    public static string FormatHealth(Level level) =>
        level switch { Level.Healthy => "healthy", Level.Degraded => "degraded", _ => "unhealthy" };

    /// <summary>Returns the value of a node's <c>path</c> field.</summary>
    public static string? GetJsonValue(TransportAddress? path) => path switch
    {
        null => null,
        TransportAddress.Relay => "relayed",
        _ => "direct",
    };

    public static string? FormatTime(DateTimeOffset? time) => time?.ToUniversalTime().ToString("yyyy-MM-ddTHH:mm:ss.fffZ", CultureInfo.InvariantCulture);

    private static void RemoveDashboardFields(JsonTypeInfo type)
    {
        foreach (var field in type.Properties.SkipWhile(static field => field.Name != "key").ToList())
            type.Properties.Remove(field);
    }

    /// <summary>Writes a rounded number, or null for an infinite or undefined value, which JSON cannot represent.</summary>
    private sealed class RoundingConverter(Func<double, double> round) : JsonConverter<double>
    {
        public override double Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetDouble();

        public override void Write(Utf8JsonWriter writer, double value, JsonSerializerOptions options)
        {
            if (double.IsFinite(value))
                writer.WriteNumberValue(round(value));
            else
                writer.WriteNullValue();
        }
    }
}
