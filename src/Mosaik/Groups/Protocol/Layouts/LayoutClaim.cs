using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>
/// The layouts (serialization schemas) that a member announces in the handshake with another member (docs/protocol/layouts.md#groups).
/// </summary>
/// <param name="Data">
/// The layout of the sender's log entries, including fields that the sender has learned from other versions of the application.
/// </param>
/// <param name="Progress">Whether the sender has bootstrapped and has log entries.</param>
/// <param name="MemberCount">The number of members that the sender is connected to, plus one for the sender.</param>
internal sealed record LayoutClaim(Layout Data, LocalProgress Progress, int MemberCount)
{
    private const byte KeysMayGrowFlag = 1; // always set, because release 0.3 checks it
    private const byte RefusesSkippedValuesFlag = 2, RejectsUnknownSubclassesFlag = 4;

    /// <inheritdoc cref="GroupLayouts.Query"/>
    public Layout? Query { get; init; }

    /// <inheritdoc cref="GroupLayouts.Result"/>
    public Layout? Result { get; init; }

    /// <summary>The schema of the sender's JSON queries; null for another format, or if its version of this library does not announce it.</summary>
    public Layout? JsonQuerySchema { get; init; }

    /// <summary>Whether the sender stops at a command with a value that it would have to skip. A node of release 0.3 may skip the value instead.</summary>
    public bool RefusesSkippedValues { get; init; }

    /// <inheritdoc cref="GroupLayouts.RejectsUnknownSubclasses"/>
    public bool RejectsUnknownSubclasses { get; init; }

    /// <summary>
    /// Decodes the announcement, or returns null if it is malformed or unsupported. Trailing bytes are ignored, so that later releases can
    /// add fields.
    /// </summary>
    public static LayoutClaim? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        if (!reader.TryReadByte(out var progress) || progress > (byte)LocalProgress.HasEntries)
            return null;
        if (!reader.TryReadUInt32(out var members) || members > int.MaxValue)
            return null;
        if (!reader.TryReadBytes(out var data) || !reader.TryReadBytes(out var query) || !reader.TryReadBytes(out var result))
            return null;
        if (Layout.Decode(data) is not { } layout || !reader.TryReadByte(out var flags))
            return null;
        return new LayoutClaim(layout, (LocalProgress)progress, (int)members)
        {
            Query = Layout.Decode(query),
            Result = Layout.Decode(result),
            JsonQuerySchema = reader.TryReadBytes(out var json) && Layout.Decode(json) is { Roles.Length: 1 } schema ? schema : null,
            RefusesSkippedValues = (flags & RefusesSkippedValuesFlag) != 0,
            RejectsUnknownSubclasses = (flags & RejectsUnknownSubclassesFlag) != 0,
        };
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteByte((byte)Progress);
        writer.WriteCount(MemberCount);
        foreach (var layout in (ReadOnlySpan<Layout?>)[Data, Query, Result])
            writer.WriteBytes(layout is null ? [] : layout.Encoded.Span);
        writer.WriteByte((byte)(KeysMayGrowFlag | (RefusesSkippedValues ? RefusesSkippedValuesFlag : 0)
            | (RejectsUnknownSubclasses ? RejectsUnknownSubclassesFlag : 0)));
        if (JsonQuerySchema is not null)
            writer.WriteBytes(JsonQuerySchema.Encoded.Span);
        return writer.ToArrayAndDispose();
    }

    /// <summary>
    /// Whether the member with this claim must stop participating in the group, given that its types are incompatible with those of
    /// <paramref name="other"/>. The member with less progress loses. On a tie in Available mode, the side with fewer members loses.
    /// Quorum-based groups need no tie-break, because the smaller side cannot elect a leader.
    /// </summary>
    public bool LosesConflictWith(LayoutClaim other, bool requiresQuorum) =>
        Progress < other.Progress || (Progress == other.Progress && !requiresQuorum && MemberCount < other.MemberCount);
}
