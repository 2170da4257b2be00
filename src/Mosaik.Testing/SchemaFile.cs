using System.Text.Encodings.Web;
using System.Text.Json;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Testing;

/// <summary>Reads and writes the file of <see cref="SchemaAssert"/>, which is JSON with one entry for each table, collection and work queue.</summary>
internal static class SchemaFile
{
    private const string FormatName = "mosaik.net/schema/1";

    private static readonly JsonDocumentOptions ReadOptions = new() { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip, AllowDuplicateProperties = false };

    /// <exception cref="InvalidOperationException">The file is not a schema file.</exception>
    public static List<RecordedStore> Read(string path)
    {
        var text = File.ReadAllText(path); // recognizes a byte order mark
        try
        {
            var root = JsonElement.Parse(text, ReadOptions);
            return Get(root, "format").GetString() == FormatName
                ? [.. Get(root, "stores").EnumerateObject().Select(static store => ReadStore(store.Name, store.Value))]
                : throw new FormatException($"Its format must be \"{FormatName}\".");
        }
        catch (Exception error) when (error is JsonException or FormatException or InvalidOperationException)
        {
            throw new InvalidOperationException($"'{path}' is not a schema file, or it is damaged. Restore it from version control. {error.Message}", error);
        }
    }

    public static void Write(string path, IEnumerable<RecordedStore> stores)
    {
        using var bytes = new MemoryStream();
        using (var writer = new Utf8JsonWriter(bytes, new() { Indented = true, NewLine = "\n", Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping }))
        {
            writer.WriteStartObject();
            writer.WriteString("format", FormatName);
            writer.WriteString("comment", "Written by Mosaik.Testing.SchemaAssert. Commit this file. Each description is for reviewers, and is not compared.");
            writer.WriteStartObject("stores");
            foreach (var store in stores.OrderBy(static store => store.Name, StringComparer.Ordinal))
                WriteStore(writer, store);
            writer.WriteEndObject();
            writer.WriteEndObject();
        }

        bytes.WriteByte((byte)'\n');
        Directory.CreateDirectory(Path.GetDirectoryName(path) ?? ".");
        File.WriteAllBytes(path, bytes.ToArray());
    }

    private static JsonElement Get(JsonElement owner, string name) =>
        owner.TryGetProperty(name, out var value) && value.ValueKind != JsonValueKind.Null ? value : throw new FormatException($"The property \"{name}\" is missing.");

    private static RecordedStore ReadStore(string name, JsonElement entry)
    {
        var bytes = Get(entry, "layout").GetBytesFromBase64();
        var layout = Layout.Decode(bytes);
        if ((bytes.Length > 0 && layout is null) || (layout is not null && JsonHistory.IsDamaged(layout)))
            throw new FormatException($"The layout of the {name} is malformed.");
        var indexes = Get(entry, "indexes").EnumerateObject().Select(index =>
            IndexDefinition.Decode(index.Value.GetBytesFromBase64()) ?? throw new FormatException($"The {index.Name} of the {name} is malformed."));
        return new(name, Get(entry, "types").GetString() ?? "", layout, [.. indexes]) { IsDeclared = Get(entry, "declared").GetBoolean() };
    }

    private static void WriteStore(Utf8JsonWriter writer, RecordedStore store)
    {
        writer.WriteStartObject(store.Name);
        writer.WriteString("types", store.Types);
        writer.WriteBoolean("declared", store.IsDeclared);
        writer.WriteStartArray("description");
        foreach (var line in Describe(store.Layout))
            writer.WriteStringValue(line);
        writer.WriteEndArray();
        writer.WriteStartObject("indexes");
        foreach (var index in store.Indexes)
            writer.WriteBase64String(FormattableString.Invariant($"{(index.IsUnique ? "unique " : "")}index {index.Name} ({index.Id:x16})"), index.Encoded);
        writer.WriteEndObject();
        writer.WriteBase64String("layout", store.Layout is null ? [] : store.Layout.Encoded.Span);
        writer.WriteEndObject();
    }

    private static IEnumerable<string> Describe(Layout? layout) => JsonHistory.Read(layout) is { } history
        ? JsonSchema.FromLayout(history.Current).Places.Where(static place => !place.IsIgnored).OrderBy(static place => place.Path, StringComparer.Ordinal).Select(Describe)
        : layout?.ToString().Split('\n', StringSplitOptions.RemoveEmptyEntries) ?? [];

    private static string Describe(JsonPlace place) => $"{place.Path}: {place.TypeText}"
        + string.Concat(place.EnumMembers.Select(static member => $", {member.Key} = {member.Value}"))
        + (place.IsRequired ? ", required" : JsonDefaults.IsLiteral(place.Default) ? $", default {place.Default}" : "");
}

/// <summary>A table, collection or work queue in a <see cref="SchemaFile"/>.</summary>
/// <param name="Name">The kind and the name, such as "table main/orders".</param>
/// <param name="Types">The names of the types that identify the data.</param>
/// <param name="Layout">The merged layout of all recorded releases, or null if the types are built in.</param>
/// <param name="Indexes">The indexes of all recorded releases, because the cluster drops none implicitly.</param>
internal sealed record RecordedStore(string Name, string Types, Layout? Layout, IndexDefinition[] Indexes)
{
    /// <summary>Whether the last recorded release declares the store.</summary>
    public bool IsDeclared { get; init; } = true;

    /// <summary>Whether this is a table whose options say nothing about where its first rows come from. The file omits this.</summary>
    public bool IsUnexplained { get; init; }
}
