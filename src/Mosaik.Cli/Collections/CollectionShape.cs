using System.Text.Json;
using Mosaik.Codecs.Json;
using Mosaik.Collections.Protocol;
using Mosaik.Jobs.Protocol;
using Mosaik.Postcard.Layouts;
using Mosaik.Services.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Cli.Collections;

/// <summary>The kind of a collection or work queue, and the types of its keys, values or priorities.</summary>
/// <param name="Kind">The kind of collection, such as map or set.</param>
/// <param name="Types">One type for each entry of <see cref="DataType.Roles"/>, such as "key" and "value", in the same order.</param>
internal sealed record CollectionShape(DataType Kind, TextType[] Types)
{
    private static readonly DataType[] Kinds =
    [
        CollectionKind.Map, CollectionKind.Set, CollectionKind.Vec, CollectionKind.Register, CollectionKind.Cell, CollectionKind.Once,
        CollectionKind.PriorityQueue, TableKind.Instance, QueueType.Instance, DatabaseKind.Instance,
    ];

    public static CollectionShape Database => new(DatabaseKind.Instance, Array.ConvertAll(DatabaseKind.WireNames, TextType.FromWireName));

    /// <summary>The type names that are used to derive the collection's id.</summary>
    public string[] WireNames => Array.ConvertAll(Types, static type => type.WireName);

    public bool HasOnlyBuiltInTypes => !Array.Exists(Types, static type => type is RawType); // a RawType is any type that is not built into the CLI

    /// <summary>Returns the collection kind for a CLI command name, such as "map".</summary>
    public static DataType GetKind(string command) => command == "queue" ? CollectionKind.PriorityQueue : Kinds.First(kind => kind.Name == command);

    /// <summary>Parses a description such as "map of u64, shop::Order". Returns null if it does not describe a collection.</summary>
    public static CollectionShape? Parse(string description, Func<string, TextType> resolveType)
    {
        if (description.Split(" of ", 2) is not [var name, var types] || Array.Find(Kinds, candidate => candidate.Name == name) is not { } kind)
            return null;
        var names = WireNameLayouts.SplitNames(types);
        return names.Length == kind.Roles.Length ? new CollectionShape(kind, Array.ConvertAll(names, wireName => resolveType(wireName))) : null;
    }

    /// <summary>
    /// Converts an item to an export row. The item has one serialized part per type; any further parts are JSON objects with extra fields.
    /// Every entry of <see cref="Types"/> must be a <see cref="RawType"/>.
    /// </summary>
    public TextRow ToRow(ExportedItem item) => new(
    [
        .. item.Parts.Skip(Types.Length).SelectMany(ParseExtraFields),
        .. Types.Cast<RawType>().Select((type, i) => type.ToField(Kind == CollectionKind.Vec ? "element" : Kind.Roles[i], new(item.Parts[i]))),
        .. TextField.CreateExpiryFields(item.ExpiresAt),
    ]);

    /// <summary>Sets the JSON conversion of each application-defined type.</summary>
    /// <param name="layout">The schema of the collection's types, or null if no schema is available.</param>
    public void ApplyLayout(Layout? layout)
    {
        foreach (var (type, role) in Types.Zip(Kind.Roles))
            (type as RawType)?.Transcoder = JsonTranscoder.Create(type.WireName, role, layout);
    }

    private static TextField[] ParseExtraFields(byte[] part)
    {
        try
        {
            using var json = JsonText.Parse(part);
            return [.. json.RootElement.EnumerateObject().Select(static field =>
                new TextField(Name: JsonEncodedText.Encode(field.Name).Value, Text: "", Json: JsonText.Write(field.Value.WriteTo)))];
        }
        catch (Exception error) when (error is FormatException or InvalidOperationException)
        {
            throw new ToolException($"an exported item is malformed: {error.Message}");
        }
    }
}
