using Mosaik.Codecs.Json;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Cli.Collections;

/// <summary>The kind and the types of a collection.</summary>
/// <param name="Kind">The kind.</param>
/// <param name="Types">The types in the order of <see cref="Roles"/>.</param>
internal sealed record CollectionShape(CollectionKind Kind, TextType[] Types)
{
    private static readonly CollectionKind[] Kinds =
    [
        CollectionKind.Map, CollectionKind.Set, CollectionKind.Vec, CollectionKind.Register, CollectionKind.Cell, CollectionKind.Once,
        CollectionKind.PriorityQueue, CollectionKind.Table,
    ];

    /// <summary>The roles of the types in a layout.</summary>
    public string[] Roles => RolesOf(Kind);

    /// <summary>The names of the types in the collection's identity.</summary>
    public string[] WireNames => Array.ConvertAll(Types, static type => type.WireName);

    /// <summary>Whether all types are built into the CLI.</summary>
    public bool HasOnlyBuiltInTypes => !Array.Exists(Types, static type => type is RawType);

    /// <summary>The kind that a command works on.</summary>
    public static CollectionKind KindOf(string command) => command == "queue" ? CollectionKind.PriorityQueue : Kinds.First(kind => kind.Name == command);

    /// <summary>The roles of a kind's types in a layout.</summary>
    public static string[] RolesOf(CollectionKind kind) =>
        kind == CollectionKind.Map || kind == CollectionKind.Table ? ["key", "value"]
        : kind == CollectionKind.PriorityQueue ? ["priority", "key", "value"]
        : kind == CollectionKind.Set ? ["element"]
        : ["value"];

    /// <summary>Parses a description such as "map of u64, shop::Order". Returns null if it does not describe a collection.</summary>
    /// <param name="description">The description from a member's announcement or data directory.</param>
    /// <param name="typeOf">Resolves a wire name to a type.</param>
    public static CollectionShape? Parse(string description, Func<string, TextType> typeOf) =>
        description.Split(" of ", 2) is [var name, var types] && Array.Find(Kinds, kind => kind.Name == name) is { } kind
        && NamedLayout.Split(types) is var names && names.Length == RolesOf(kind).Length
            ? new CollectionShape(kind, Array.ConvertAll(names, wireName => typeOf(wireName)))
            : null;

    /// <summary>Converts the encoded parts of an item for an export. All types must be a <see cref="RawType"/>.</summary>
    public TextRow RowOf(Func<int, byte[]> part, long expiresAt) => new(
        [.. Types.Cast<RawType>().Select((type, i) => type.ToField(Kind == CollectionKind.Vec ? "element" : Roles[i], new(part(i)))), .. TextField.ExpiryOf(expiresAt)]);

    /// <summary>Sets the JSON conversion of each application-defined type.</summary>
    /// <param name="layout">The layout of the collection; null if it has none.</param>
    public void ApplyLayout(Layout? layout)
    {
        foreach (var (type, role) in Types.Zip(Roles))
            (type as RawType)?.Form = JsonForm.Of(type.WireName, role, layout);
    }
}
