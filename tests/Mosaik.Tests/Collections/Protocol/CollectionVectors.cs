using System.Text.Json;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>The golden data of collections: computed, and recorded from Rust nodes.</summary>
internal static class CollectionVectors
{
    public static JsonElement Computed { get; } = Load("collections.json");

    public static JsonElement Live { get; } = Load("live", "collections.json");

    /// <summary>Creates the core of a collection type as the test vectors name it, such as <c>Map&lt;string, ulong&gt;</c>.</summary>
    public static CollectionCore CoreOf(string type, ulong capacity = ulong.MaxValue) => type switch
    {
        "Map<string, ulong>" => new MapCore(CanonicalCodec<string>.Instance, null),
        "Vec<ulong>" => new VecCore(),
        "Vec<string>" => new VecCore(),
        "Set<ulong>" => new SetCore(CanonicalCodec<ulong>.Instance),
        "Set<string>" => new SetCore(CanonicalCodec<string>.Instance),
        "Register<string> and Cell<string>" or "Cell<string>" => new RegisterCore(null),
        "Once<string>" => new OnceCore(),
        "PriorityQueue<ulong, string, ulong>" =>
            new QueueCore(PriorityOrdering<ulong>.Instance, CanonicalCodec<string>.Instance, null, capacity),
        _ => throw new ArgumentOutOfRangeException(nameof(type), type, null),
    };

    public static string Text(this JsonElement element, string property) => element.GetProperty(property).GetString()!;

    public static byte[] Hex(this JsonElement element, string property) => Convert.FromHexString(element.Text(property));

    public static IEnumerable<string> Texts(this JsonElement element, string property) =>
        element.GetProperty(property).EnumerateArray().Select(e => e.GetString()!);

    public static string[] ItemsOf(CollectionState state)
    {
        var items = new List<string>();
        foreach (var item in state.Items)
            items.Add(Convert.ToHexStringLower(item.Bytes));
        return [.. items];
    }

    private static JsonElement Load(params string[] name) =>
        JsonDocument.Parse(File.ReadAllBytes(Repository.Vectors(name))).RootElement;
}
