using System.Buffers.Text;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>The layout that describes all entries a member may hold, whichever release wrote them. Immutable.</summary>
/// <param name="Layout">The layout of this release, plus the fields that only other releases have.</param>
internal sealed record LayoutRecord(Layout Layout)
{
    /// <summary>The value of the line <c>layout</c> in the file <c>group</c>.</summary>
    public string Text => Convert.ToBase64String(Layout.Encoded.Span);

    /// <summary>Reads that line; null if this release cannot.</summary>
    public static Layout? Parse(string text) => Base64.IsValid(text) ? Layout.Decode(Convert.FromBase64String(text)) : null;

    /// <summary>
    /// Merges a compatible layout into the record. Returns this instance if there is nothing to add or the result would be too large.
    /// </summary>
    public LayoutRecord With(Layout other) =>
        Layout.Merge(other) is var merged && !merged.Equals(Layout)
        && merged.Encoded.Length <= GroupLayouts.MaxBytes && Layout.Decode(merged.Encoded.Span) is not null
            ? new LayoutRecord(merged)
            : this;
}
