using System.Buffers;
using System.Runtime.InteropServices;
using System.Text.Json;

namespace Mosaik.Collections.Protocol.Values;

/// <summary>
/// Copies the properties that this release does not know from a stored JSON value into its replacement. A property is unknown if decoding
/// and encoding the stored value drops it.
/// </summary>
/// <remarks>
/// Objects are matched by property name, at any depth. Array elements have no identity, so only an element that the update has left
/// unchanged keeps its unknown properties, wherever it has moved.
/// </remarks>
internal static class UnknownJsonProperties
{
    private const string Discriminator = "$type";

    /// <summary>Returns the replacement with the unknown properties.</summary>
    /// <param name="stored">The stored value.</param>
    /// <param name="known">The stored value after this release has decoded and encoded it.</param>
    /// <param name="replacement">The new value.</param>
    /// <param name="options">The user's options.</param>
    public static byte[] Keep(JsonElement stored, JsonElement known, JsonElement replacement, JsonSerializerOptions options)
    {
        var output = new ArrayBufferWriter<byte>();
        var names = options.PropertyNameCaseInsensitive ? StringComparer.OrdinalIgnoreCase : StringComparer.Ordinal;
        using (var writer = new Utf8JsonWriter(output, new JsonWriterOptions { Encoder = options.Encoder }))
            Write(writer, stored, known, replacement, names);
        return output.WrittenSpan.ToArray();
    }

    private static void Write(Utf8JsonWriter writer, JsonElement stored, JsonElement known, JsonElement replacement, StringComparer names)
    {
        var kind = stored.ValueKind == known.ValueKind && known.ValueKind == replacement.ValueKind ? known.ValueKind : JsonValueKind.Undefined;
        if (kind == JsonValueKind.Object && CaseOf(known) == CaseOf(replacement))
            WriteObject(writer, stored, known, replacement, names);
        else if (kind == JsonValueKind.Array && stored.GetArrayLength() == known.GetArrayLength())
            WriteArray(writer, stored, known, replacement);
        else
            WriteUnchanged(writer, replacement);
    }

    private static void WriteObject(Utf8JsonWriter writer, JsonElement stored, JsonElement known, JsonElement replacement, StringComparer names)
    {
        var (storedByName, knownByName, written) = (ByName(stored, names), ByName(known, names), new HashSet<string>(names));
        writer.WriteStartObject();
        foreach (var property in replacement.EnumerateObject())
        {
            var name = property.Name;
            written.Add(name);
            writer.WritePropertyName(name);
            Write(writer, storedByName.GetValueOrDefault(name), knownByName.GetValueOrDefault(name), property.Value, names);
        }

        foreach (var property in stored.EnumerateObject())
        {
            if (knownByName.ContainsKey(property.Name) || !written.Add(property.Name))
                continue;
            writer.WritePropertyName(property.Name);
            WriteUnchanged(writer, property.Value);
        }

        writer.WriteEndObject();
    }

    private static void WriteArray(Utf8JsonWriter writer, JsonElement stored, JsonElement known, JsonElement replacement)
    {
        // This release has encoded both the known and the new elements, so an unchanged element has the same text in both.
        var originals = new Dictionary<string, Queue<JsonElement>>(StringComparer.Ordinal);
        foreach (var (original, element) in stored.EnumerateArray().Zip(known.EnumerateArray()))
        {
            if (Contains(original, element))
                (CollectionsMarshal.GetValueRefOrAddDefault(originals, element.GetRawText(), out _) ??= []).Enqueue(original);
        }

        writer.WriteStartArray();
        foreach (var element in replacement.EnumerateArray())
        {
            var isUnchanged = originals.TryGetValue(element.GetRawText(), out var queue) && queue.Count > 0;
            WriteUnchanged(writer, isUnchanged ? queue!.Dequeue() : element); // it was found
        }

        writer.WriteEndArray();
    }

    /// <summary>
    /// Whether a stored element can be the origin of the known element at the same index. It need not be: a stack or a sorted set
    /// reorders its elements when it is decoded.
    /// </summary>
    private static bool Contains(JsonElement stored, JsonElement known) => stored.ValueKind == known.ValueKind && known.ValueKind switch
    {
        JsonValueKind.Object => known.EnumerateObject().All(p => !stored.TryGetProperty(p.Name, out var value) || Contains(value, p.Value)),
        JsonValueKind.Array => stored.GetArrayLength() == known.GetArrayLength()
            && stored.EnumerateArray().Zip(known.EnumerateArray()).All(static pair => Contains(pair.First, pair.Second)),
        _ => JsonElement.DeepEquals(stored, known),
    };

    // Stored JSON may have comments or trailing commas that the user's options allow, so it is not copied as raw text.
    private static void WriteUnchanged(Utf8JsonWriter writer, JsonElement value) => value.WriteTo(writer);

    private static string? CaseOf(JsonElement value) => value.TryGetProperty(Discriminator, out var name) ? name.GetRawText() : null;

    private static Dictionary<string, JsonElement> ByName(JsonElement value, StringComparer names)
    {
        var properties = new Dictionary<string, JsonElement>(names);
        foreach (var property in value.EnumerateObject())
            properties[property.Name] = property.Value;
        return properties;
    }
}
