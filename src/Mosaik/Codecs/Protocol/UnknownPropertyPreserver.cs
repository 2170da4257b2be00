using System.Buffers;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Protocol;

/// <summary>
/// Preserves <i>unknown properties</i> when a JSON value is updated. Another version of the application wrote them, and this version drops
/// them when it deserializes the value. The class first finds the <i>origin</i> of each node of the replacement, which is the stored node
/// that it was derived from. It then writes the replacement, and adds to each object the unknown properties of the object's origin.
/// For example, replacing <c>{Price:1, Note:"x"}</c> with <c>{Price:2}</c> yields <c>{Price:2, Note:"x"}</c> if the class has no <c>Note</c>.
/// A <see cref="JsonView"/> is a JSON node with its serializer metadata (<c>TypeInfo</c>), which is null inside a custom converter's output.
/// </summary>
/// <param name="includesCustomConverters">Whether to also copy properties inside the JSON that custom converters have written.</param>
internal sealed class UnknownPropertyPreserver(bool includesCustomConverters)
{
    private readonly Dictionary<JsonView, JsonView> _origins = []; // maps each node of the replacement to its stored counterpart

    /// <summary>Returns the replacement's JSON with the stored value's unknown properties added.</summary>
    /// <exception cref="InvalidDataException">The unknown properties cannot be preserved.</exception>
    public byte[] Preserve(JsonView stored, JsonView replacement, JsonSerializerOptions options)
    {
        if (DescendantsAndSelf(stored).Any(HasReferenceId))
            throw CreateCannotPreserveException(stored, "the ids of ReferenceHandler.Preserve change with every write");
        Match(stored, replacement);
        MatchMovedObjects(stored, replacement);

        var output = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(output, new JsonWriterOptions { Encoder = options.Encoder }))
            Write(writer, replacement);
        return output.WrittenSpan.ToArray();
    }

    // Whether an object has a "$id" that is serializer metadata, as opposed to a declared property.
    private static bool HasReferenceId(JsonView node)
    {
        var mayHaveMetadata = node.TypeInfo is { } type && type.HasProperties() && type.FindProperty("$id") is null;
        return mayHaveMetadata && node.Json.ValueKind == JsonValueKind.Object && node.Json.TryGetProperty("$id", out _);
    }

    private static IEnumerable<JsonView> DescendantsAndSelf(JsonView value) => value.Children.SelectMany(DescendantsAndSelf).Prepend(value);

    /// <summary>
    /// Returns the outermost stored objects that have no match in the replacement. Their nested objects are excluded, because a small
    /// object such as a money amount can equal an unrelated new object by coincidence.
    /// </summary>
    private static IEnumerable<JsonView> FindRemovedObjects(JsonView value, HashSet<JsonView> matchedNodes) =>
        value.TypeInfo?.Kind == JsonTypeInfoKind.Object && !matchedNodes.Contains(value)
            ? [value]
            : value.Children.SelectMany(child => FindRemovedObjects(child, matchedNodes));

    private static InvalidDataException CreateCannotPreserveException(JsonView stored, string reason)
    {
        var owner = DescendantsAndSelf(stored).First(static node => node.UnknownProperties.Length > 0);
        var name = JsonEncodedText.Encode(owner.UnknownProperties[0].Name);
        return new InvalidDataException(
            $"Another release has stored the property \"{name}\" in {owner.TypeInfo?.Type.Name ?? "the value"}. The update cannot keep it, "
            + $"because {reason}. Retry on a release that declares the property, or replace the value with SetAsync to discard it.");
    }

    private void Match(JsonView? stored, JsonView replacement)
    {
        if (stored is null || !stored.HasSameType(replacement))
            return;
        if (stored.TypeInfo is null && !includesCustomConverters)
            return;
        _origins[replacement] = stored;
        foreach (var (name, member) in replacement.KnownProperties)
            Match(stored.KnownProperties.GetValueOrDefault(name), member);
        if (stored.Elements.Length == 0)
            return;
        var origins = new ArrayElementMatcher(stored.Elements, replacement.Elements).FindOrigins()
            ?? throw CreateCannotPreserveException(stored, "the changed array elements have no unique Id property that identifies them");
        foreach (var (origin, element) in origins.Zip(replacement.Elements))
            Match(origin, element);
    }

    // An object without an origin may have been moved from elsewhere. The candidates are the removed objects with the same Id property or,
    // without an Id, the same first property. Without an Id, the fingerprint (a canonical string of the known content) must match too.
    private void MatchMovedObjects(JsonView stored, JsonView replacement)
    {
        var removedObjects = FindRemovedObjects(stored, _origins.Values.ToHashSet()).Where(static node => node.HasUnknownProperties)
            .ToLookup(static node => (node.TypeInfo, node.Id ?? node.FirstPropertyFingerprint));
        foreach (var node in DescendantsAndSelf(replacement).Where(node => removedObjects.Count > 0 && !_origins.ContainsKey(node)))
        {
            var candidates = removedObjects[(node.TypeInfo, node.Id ?? node.FirstPropertyFingerprint)];
            if (candidates.FirstOrDefault() is not { } firstCandidate)
                continue;
            var matches = candidates.Where(candidate => node.Id is not null || candidate.Fingerprint == node.Fingerprint)
                .DistinctBy(static candidate => candidate.Json.GetRawText(), StringComparer.Ordinal).ToArray();
            if (matches.Length != 1)
                throw CreateCannotPreserveException(firstCandidate, "it may have moved an object that has no unique Id property");
            Match(matches[0], node);
        }
    }

    private static bool StartsWithDiscriminator(JsonView value) =>
        value.KnownProperties.Count > 0 && value.TypeInfo is { } type && type.FindProperty(value.KnownProperties.GetAt(0).Key) is null;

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
        var unknownProperties = Array.FindAll(origin?.UnknownProperties ?? [], property => !value.KnownProperties.ContainsKey(property.Name));

        // If the stored object starts with an unknown property, that property may be a type discriminator and must stay first. The
        // exception is a replacement that has its own discriminator.
        var originStartsWithUnknown = unknownProperties is [var first, ..] && origin?.Json.EnumerateObject().First().Name == first.Name;
        var leadingCount = originStartsWithUnknown && !StartsWithDiscriminator(value) ? 1 : 0;
        writer.WriteStartObject();
        foreach (var property in unknownProperties.AsSpan(0, leadingCount))
            property.WriteTo(writer);
        foreach (var property in value.Json.EnumerateObject())
        {
            writer.WritePropertyName(property.Name);
            if (value.KnownProperties.TryGetValue(property.Name, out var member))
                Write(writer, member);
            else
                property.Value.WriteTo(writer);
        }

        foreach (var property in unknownProperties.AsSpan(leadingCount))
            property.WriteTo(writer);
        writer.WriteEndObject();
    }
}
