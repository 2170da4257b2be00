using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Preserves unknown properties when a JSON value is updated, by copying them from the stored value into its replacement. Unknown
/// properties come from other versions of the application.
/// </summary>
/// <param name="includesCustomConverters">Whether to also copy properties inside the JSON that custom converters have written.</param>
internal sealed class UnknownJsonProperties(bool includesCustomConverters)
{
    private readonly Dictionary<JsonView, JsonView> _origins = [];

    /// <summary>Returns the replacement's JSON with the stored value's unknown properties added.</summary>
    /// <exception cref="InvalidDataException">The unknown properties cannot be preserved.</exception>
    public byte[] Preserve(JsonView stored, JsonView replacement, JsonSerializerOptions options)
    {
        if (DescendantsAndSelf(stored).Any(static part => part.Type?.HasProperties() == true && part.Type.Find("$id") is null
            && part.Json.ValueKind == JsonValueKind.Object && part.Json.TryGetProperty("$id", out _)))
            throw CannotPreserveError(stored, "the ids of ReferenceHandler.Preserve change with every write");
        Match(stored, replacement);

        // Detect moved objects: match each new object in the replacement against the objects that were removed elsewhere.
        var used = _origins.Values.ToHashSet();
        var removed = Removed(stored, used).Where(static part => part.HasUnknown)
            .ToLookup(static part => (part.Type, part.Id ?? part.FirstPropertyFingerprint));
        foreach (var part in DescendantsAndSelf(replacement).Where(part => removed.Count > 0 && !_origins.ContainsKey(part)))
        {
            var similar = removed[(part.Type, part.Id ?? part.FirstPropertyFingerprint)];
            var same = similar.Where(other => part.Id is not null || other.Fingerprint == part.Fingerprint).DistinctBy(static other => other.Json.GetRawText(), StringComparer.Ordinal);
            if (similar.FirstOrDefault() is { } first)
                Match(same.ToArray() is [var origin] ? origin : throw CannotPreserveError(first, "it may have moved an object that has no unique Id property"), part);
        }

        var output = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(output, new JsonWriterOptions { Encoder = options.Encoder }))
            Write(writer, replacement);
        return output.WrittenSpan.ToArray();
    }

    private static IEnumerable<JsonView> DescendantsAndSelf(JsonView value) => value.Children.SelectMany(DescendantsAndSelf).Prepend(value);

    /// <summary>
    /// Returns the outermost stored objects that have no match in the replacement. Their nested objects are excluded, because a small
    /// object such as a money amount can equal an unrelated new object by coincidence.
    /// </summary>
    private static IEnumerable<JsonView> Removed(JsonView value, HashSet<JsonView> used) =>
        value.Type?.Kind == JsonTypeInfoKind.Object && !used.Contains(value) ? [value] : value.Children.SelectMany(child => Removed(child, used));

    private static InvalidDataException CannotPreserveError(JsonView stored, string reason)
    {
        var owner = DescendantsAndSelf(stored).First(static part => part.Unknown.Length > 0);
        return new InvalidDataException(
            $"Another release has stored the property \"{JsonEncodedText.Encode(owner.Unknown[0].Name)}\" in {owner.Type?.Type.Name ?? "the value"}. The update cannot keep it, "
            + $"because {reason}. Retry on a release that declares the property, or replace the value with SetAsync to discard it.");
    }

    private void Match(JsonView? stored, JsonView replacement)
    {
        if (stored is null || !stored.HasSameType(replacement) || (stored.Type is null && !includesCustomConverters))
            return;
        _origins[replacement] = stored;
        foreach (var (name, member) in replacement.Members)
            Match(stored.Members.GetValueOrDefault(name), member);
        if (stored.Elements.Length == 0)
            return;
        var origins = new ElementOrigins(stored.Elements, replacement.Elements).Find()
            ?? throw CannotPreserveError(stored, "the changed array elements have no unique Id property that identifies them");
        foreach (var (origin, element) in origins.Zip(replacement.Elements))
            Match(origin, element);
    }

    private void Write(Utf8JsonWriter writer, JsonView value)
    {
        if (value.Json.ValueKind == JsonValueKind.Object)
        {
            WriteObject(writer, value, _origins.GetValueOrDefault(value));
        }
        else if (value.Json.ValueKind == JsonValueKind.Array)
        {
            writer.WriteStartArray();
            foreach (var element in value.Elements)
                Write(writer, element);
            writer.WriteEndArray();
        }
        else
        {
            value.Json.WriteTo(writer);
        }
    }

    private void WriteObject(Utf8JsonWriter writer, JsonView value, JsonView? origin)
    {
        var unknown = Array.FindAll(origin?.Unknown ?? [], property => !value.Members.ContainsKey(property.Name));

        // If the stored object starts with an unknown property, that property may be a type discriminator and must stay first. The
        // exception is a replacement that has its own discriminator.
        var leading = unknown is [var first, ..] && origin?.Json.EnumerateObject().First().Name == first.Name
            && (value.Members.Count == 0 || value.Type is null || value.Type.Find(value.Members.GetAt(0).Key) is not null) ? 1 : 0;
        writer.WriteStartObject();
        foreach (var property in unknown.AsSpan(0, leading))
            property.WriteTo(writer);
        foreach (var property in value.Json.EnumerateObject())
        {
            writer.WritePropertyName(property.Name);
            if (value.Members.TryGetValue(property.Name, out var member))
                Write(writer, member);
            else
                property.Value.WriteTo(writer);
        }

        foreach (var property in unknown.AsSpan(leading))
            property.WriteTo(writer);
        writer.WriteEndObject();
    }
}
