using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.Collections;

/// <summary>
/// A position in the change feed of a table, which is valid on every member and across restarts. Store it as its <see cref="Token"/>, or
/// serialize it as JSON. The default value starts the feed with a reset.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct TableCheckpoint
{
    // An extended checkpoint packs ScanStart and RemainingCount into the high bits of the two revisions
    // (docs/protocol/tables.md#change-feed). Older Mosaik versions do not understand those bits, and reset the feed.
    private const int RevisionBits = 44, RemainingBits = 14, LowLagBits = 19;
    private const ulong Extended = 1UL << 63, MaxRevision = (1UL << RevisionBits) - 1, MaxRemaining = (1 << RemainingBits) - 1;
    private const ulong LowLag = (1 << LowLagBits) - 1, NoScan = (1 << 24) - 1;

    // The revisions of a restored table need 53 bits. A wide checkpoint therefore keeps only the timestamp bits of the epoch id, and
    // spreads ScanStart and RemainingCount over the high bits of all three numbers.
    private const int WideRevisionBits = 53, SpareBits = 9, EpochTimeBits = 44;
    private const ulong Wide = 1UL << 62, MaxWideRevision = (1UL << WideRevisionBits) - 1, Spare = (1 << SpareBits) - 1, EpochTime = (1UL << EpochTimeBits) - 1;

    private readonly ulong _epoch, _observed, _delivered;

    internal TableCheckpoint(ulong epoch, ulong observed, ulong delivered, ulong scanStart = 0, int remaining = 0)
    {
        (_epoch, _observed, _delivered) = (epoch, observed, delivered);
        var isScanning = scanStart > delivered;
        var lag = isScanning ? observed - scanStart : NoScan;
        if (!(isScanning ? lag < NoScan : remaining > 0) || (ulong)remaining > MaxRemaining)
            return;
        if (observed <= MaxRevision)
        {
            _observed |= Extended | ((lag & LowLag) << RevisionBits);
            _delivered |= (((lag >> LowLagBits) << RemainingBits) | (uint)remaining) << RevisionBits;
        }
        else if (observed <= MaxWideRevision)
        {
            var progress = (lag << RemainingBits) | (uint)remaining;
            _epoch = (epoch & EpochTime) | ((progress >> (2 * SpareBits)) << EpochTimeBits);
            _observed |= Wide | (((progress >> SpareBits) & Spare) << WideRevisionBits);
            _delivered |= (progress & Spare) << WideRevisionBits;
        }
    }

    /// <summary>Gets the checkpoint as opaque text of at most 50 characters, which is safe in a URL.</summary>
    /// <exception cref="FormatException">The assigned text is not a checkpoint.</exception>
    public string Token
    {
        get => string.Create(CultureInfo.InvariantCulture, $"{_epoch:x}-{_observed:x}-{_delivered:x}");
        init => this = Parse(value);
    }

    /// <summary>The table's revision when the checkpoint was issued.</summary>
    internal ulong Observed => IsExtended ? _observed & RevisionMask : _observed;

    /// <summary>The revision up to which changes have been delivered to the reader.</summary>
    internal ulong Delivered => IsExtended ? Math.Min(_delivered & RevisionMask, Observed) : _delivered;

    /// <summary>
    /// If the reader is still receiving the full set of rows after a reset, the table's revision at that reset; otherwise, 0. The reader
    /// does not need removals from before this revision.
    /// </summary>
    internal ulong ScanStart => IsExtended && Lag < Math.Min(NoScan, Observed) ? Observed - Lag : 0;

    /// <summary>How many changes of the next revision have yet to be delivered. Zero means that the whole revision must be delivered.</summary>
    internal int Remaining => IsExtended ? (int)((IsWide ? WideProgress : _delivered >> RevisionBits) & MaxRemaining) : 0;

    private bool IsExtended => _observed >= Wide;

    private bool IsWide => _observed is >= Wide and < Extended;

    private ulong RevisionMask => IsWide ? MaxWideRevision : MaxRevision;

    private ulong WideProgress =>
        ((_epoch >> EpochTimeBits) << (2 * SpareBits)) | (((_observed >> WideRevisionBits) & Spare) << SpareBits) | ((_delivered >> WideRevisionBits) & Spare);

    private ulong Lag => IsWide
        ? WideProgress >> RemainingBits
        : ((_observed >> RevisionBits) & LowLag) | ((_delivered >> (RevisionBits + RemainingBits)) << LowLagBits);

    /// <summary>Parses a <see cref="Token"/>.</summary>
    /// <param name="token">The text.</param>
    /// <returns>The checkpoint.</returns>
    /// <exception cref="FormatException">The text is not a checkpoint.</exception>
    public static TableCheckpoint Parse(string token) =>
        TryParse(token, out var checkpoint) ? checkpoint : throw new FormatException("The text must be the Token of a TableCheckpoint.");

    /// <summary>Parses a <see cref="Token"/> without throwing.</summary>
    /// <param name="token">The text.</param>
    /// <param name="checkpoint">The checkpoint, or the default value if parsing fails.</param>
    /// <returns>Whether the text is a checkpoint.</returns>
    public static bool TryParse([NotNullWhen(true)] string? token, out TableCheckpoint checkpoint)
    {
        checkpoint = default;
        if (token?.Trim().Split('-', 4).Select(NumberOf).ToArray() is not [{ } epoch, { } observed, { } delivered] || delivered > observed)
            return false;
        checkpoint = new TableCheckpoint(epoch, observed, delivered);
        return true;

        static ulong? NumberOf(string text) => ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number) ? number : null;
    }

    /// <summary>Returns the <see cref="Token"/>.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => Token;

    /// <summary>Whether the checkpoint was issued in the epoch (leader term) with the given id.</summary>
    internal bool IsFromEpoch(ulong id) => IsWide ? (id & EpochTime) == (_epoch & EpochTime) : id == _epoch;
}
