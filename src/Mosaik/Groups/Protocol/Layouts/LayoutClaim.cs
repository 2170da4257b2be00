using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;

namespace Mosaik.Groups.Protocol.Layouts;

/// <summary>The type layouts that a member announces in a bond handshake (docs/protocol/layouts.md#groups).</summary>
/// <param name="Data">The layout of the sender's release, including the fields that it has recorded from other releases.</param>
/// <param name="Progress">Whether the sender has bootstrapped and has log entries.</param>
/// <param name="Members">The number of members that the sender is bonded with, plus itself.</param>
internal sealed record LayoutClaim(Layout Data, LocalProgress Progress, int Members)
{
    /// <inheritdoc cref="GroupLayouts.Query"/>
    public Layout? Query { get; init; }

    /// <inheritdoc cref="GroupLayouts.Result"/>
    public Layout? Result { get; init; }

    /// <summary>Reads a claim; null if this release cannot. Bytes after the last field are left to later releases.</summary>
    public static LayoutClaim? Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new PostcardReader(bytes);
        if (!reader.TryReadByte(out var progress) || progress > (byte)LocalProgress.HasEntries
            || !reader.TryReadUInt32(out var members) || members > int.MaxValue
            || !reader.TryReadBytes(out var data) || !reader.TryReadBytes(out var query) || !reader.TryReadBytes(out var result))
            return null;
        return Layout.Decode(data) is { } layout
            ? new LayoutClaim(layout, (LocalProgress)progress, (int)members) { Query = Layout.Decode(query), Result = Layout.Decode(result) }
            : null;
    }

    public byte[] Encode()
    {
        var writer = new PostcardWriter([]);
        writer.WriteByte((byte)Progress);
        writer.WriteCount(Members);
        foreach (var layout in (ReadOnlySpan<Layout?>)[Data, Query, Result])
            writer.WriteBytes(layout is null ? [] : layout.Encoded.Span);
        return writer.Finish();
    }

    /// <summary>
    /// Whether this member must suspend the group because of an incompatible member. The member with less progress yields. Without a
    /// quorum, both may have bootstrapped, and the smaller side yields. With a quorum, that side has no leader anyway.
    /// </summary>
    public bool YieldsTo(LayoutClaim other, bool requiresQuorum) =>
        Progress < other.Progress || (Progress == other.Progress && !requiresQuorum && Members < other.Members);
}
