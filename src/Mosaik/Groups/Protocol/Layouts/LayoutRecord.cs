using System.Buffers.Text;
using Mosaik.Postcard.Layouts;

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
    public LayoutRecord Merge(Layout other) =>
        Layout.Merge(other) is var merged && !merged.Equals(Layout)
        && merged.Encoded.Length <= GroupLayouts.MaxBytes && Layout.Decode(merged.Encoded.Span) is not null
            ? new LayoutRecord(merged)
            : this;
}
