using Mosaik.Groups;

namespace Mosaik.Architecture.Tests.Reference;

/// <summary>Generates docs/reference/configuration.md from the keys that the host accepts, and the XML comments of their properties.</summary>
internal static class ConfigurationPage
{
    public static IEnumerable<string> Generate()
    {
        var node = LoadType("NodeSettings");
        yield return "\n## Node settings";
        yield return Markdown.FormatHeader("Key", "Description");
        foreach (var key in ReadKeys(node, "Names").Except(["Groups", "Collections", "Locks", "Networks"])) // the introduction describes these sections
            yield return DescribeKey(node, key);

        yield return "\n## Replication settings";
        yield return Markdown.FormatHeader("Key", "Description");
        foreach (var key in ReadKeys(LoadType("ReplicationSettings"), "Keys"))
            yield return DescribeKey(typeof(ReplicationOptions), key);
    }

    public static Type LoadType(string name) => Assert.IsType<Type>(Type.GetType($"Mosaik.Hosting.Settings.{name}, Mosaik.Hosting"), exactMatch: false);

    public static string[] ReadKeys(Type type, string field) => Assert.IsType<string[]>(type.GetField(field)?.GetValue(null));

    private static string DescribeKey(Type type, string key)
    {
        var property = type.GetProperty(key);
        Assert.True(property is not null, $"{type.Name} has no property for the key {key}.");
        return $"| `{key}` | {XmlDocumentation.Describe(property)} |";
    }
}
