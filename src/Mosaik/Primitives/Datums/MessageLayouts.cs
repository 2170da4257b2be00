using Mosaik.Postcard.Layouts;

namespace Mosaik.Primitives;

/// <summary>
/// Decides whether a receiver would misread the messages of a sender, for functions, streams, broadcasts and caches
/// (docs/protocol/layouts.md#json-messages).
/// </summary>
internal static class MessageLayouts
{
    /// <summary>Returns the layout (schema) of a codec's messages, or null if it is unknown.</summary>
    public static Layout? Of<T>(IDatumCodec<T> codec) => codec is JsonDatumCodec<T> json ? json.MessageLayout : (codec as ILayoutSource)?.Layout;

    /// <summary>Returns sentences that name the conflict and its remedy. Returns null if there is none, or if a layout is unknown.</summary>
    public static string? FindConflict(Layout? receiver, Layout? sender) =>
        receiver is null || sender is null ? null : receiver.FindConflict(sender) ?? FindReplacedProperty(receiver, sender);

    // Other changes of JSON fail visibly, or affect only some messages.
    private static string? FindReplacedProperty(Layout receiver, Layout sender)
    {
        if (JsonLayout.ExtractSchema(receiver) is not { } read || JsonLayout.ExtractSchema(sender) is not { } written || read.Equals(written))
            return null;
        var (reader, writer) = (JsonSchema.FromLayout(read), JsonSchema.FromLayout(written));
        foreach (var change in JsonCompatibility.Compare(reader, writer))
        {
            if (change.Present is not { IsIntended: false } sent || FindExpectedProperty(change, sent) is not { } expected)
                continue;
            var fix = change.Kind == JsonChangeKind.Renamed && JsonNameCheck.DifferOnlyInSpelling(expected.Name, sent.Name)
                ? "Set Format to DatumFormat.Json with the same serializer options on both sides"
                : change.Fix;
            return $"The receiver expects the JSON property {expected.Path}, and the sender writes {sent.Path}. {fix}.";
        }

        return null;

        // A property of the same name in an object that the sender never writes, such as a new subclass, has not moved there.
        JsonPlace? FindExpectedProperty(JsonChange change, JsonPlace sent) => change.Kind switch
        {
            JsonChangeKind.Renamed => change.Absent,
            JsonChangeKind.Moved when sent.Step == JsonStep.Property => reader.Places.FirstOrDefault(place =>
                place is { Step: JsonStep.Property, IsIgnored: false, IsIntended: false } && place.Name == sent.Name && writer.Lacks(place, reader.IgnoresCase)),
            _ => null,
        };
    }
}
