using System.Buffers.Text;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>
/// The combined layout (serialization schema) of all log entries that a member may hold, across all application versions that wrote them.
/// Immutable.
/// </summary>
/// <param name="Layout">The running version's layout, plus the fields that only other versions have.</param>
internal sealed record LayoutRecord(Layout Layout)
{
    /// <summary>The layout in Base64, as it is stored in the group's metadata file.</summary>
    public string Text => Convert.ToBase64String(Layout.Encoded.Span);

    /// <summary>Parses a value of <see cref="Text"/>. Returns null if it is malformed or unsupported.</summary>
    public static Layout? Parse(string text) => Base64.IsValid(text) ? Layout.Decode(Convert.FromBase64String(text)) : null;

    /// <summary>
    /// Merges a compatible layout into the record. Returns this instance if there is nothing to add, or if the result would be too large or
    /// could not be read back.
    /// </summary>
    /// <param name="other">The other layout.</param>
    /// <param name="isOtherNewer">Whether the releases that only the other layout knows were deployed after those of this record.</param>
    public LayoutRecord Merge(Layout other, bool isOtherNewer = false)
    {
        if (Layout.Equals(other))
            return this;
        var history = JsonHistory.IsRecordedIn(Layout) ? JsonHistory.Read(Layout)?.Merge(JsonHistory.Read(other), isOtherNewer) : null;
        var merged = history is null
            ? Layout.Merge(other)
            : history.AddTo(JsonHistory.RemoveFrom(Layout).Merge(JsonHistory.RemoveFrom(other)), GroupLayouts.MaxBytes);
        return !merged.Equals(Layout) && merged.Encoded.Length <= GroupLayouts.MaxBytes && Layout.Decode(merged.Encoded.Span) is not null
            ? new LayoutRecord(merged)
            : this;
    }
}
