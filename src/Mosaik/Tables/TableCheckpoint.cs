using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// A position in the change feed of a table, which is valid on every member and across restarts. Store it as its <see cref="Token"/>, or
/// serialize it as JSON. The default value starts the feed with a reset: the reader discards what it has, and receives all rows.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct TableCheckpoint
{
    // A checkpoint is three 64-bit numbers: the id of the epoch (leader term) in which it was issued, the table's revision at that time, and
    // the revision up to which changes were delivered. It has three formats: plain, extended and wide. The plain format has nothing else.
    //
    // A reader can also have partial progress, which consists of two more values:
    // - Remaining (14 bits): the reader is in the middle of a transaction, of which this many changes remain.
    // - Scan lag (24 bits): the reader is still receiving all rows (a scan) after a reset. If the reset was at revision 90 and the table is
    //   at revision 100, the lag is 10. Without a scan, all 24 bits are set (NoScanLag).
    // Every format has exactly three numbers, so the extended and wide formats pack the progress into unused high bits
    // (docs/protocol/tables.md#change-feed).
    private const int RemainingBits = 14, ScanLagBits = 24;
    private const ulong MaxRemaining = (1 << RemainingBits) - 1, NoScanLag = (1 << ScanLagBits) - 1;

    // The extended format, from high to low bits:
    //   table revision:      1 | low part of scan lag (19) | revision (44)
    //   delivered revision:  0 | high part of scan lag (5) | remaining (14) | revision (44)
    private const int ExtendedRevisionBits = 44, LowLagBits = 19;
    private const ulong ExtendedFlag = 1UL << 63, MaxExtendedRevision = (1UL << ExtendedRevisionBits) - 1, LowLagMask = (1 << LowLagBits) - 1;

    // The wide format is for a table restored from a backup, whose revisions need 53 bits. "Progress" is the scan lag followed by remaining:
    //   epoch:               high part of progress (20) | timestamp part of the epoch id (44)
    //   table revision:      01 | middle part of progress (9) | revision (53)
    //   delivered revision:  00 | low part of progress (9) | revision (53)
    private const int WideRevisionBits = 53, ProgressPartBits = 9, EpochTimeBits = 44;
    private const ulong WideFlag = 1UL << 62, MaxWideRevision = (1UL << WideRevisionBits) - 1;
    private const ulong ProgressPartMask = (1 << ProgressPartBits) - 1, EpochTimeMask = (1UL << EpochTimeBits) - 1;

    private readonly ulong _packedEpoch, _packedTableRevision, _packedDeliveredRevision;

    internal TableCheckpoint(ulong epoch, ulong tableRevision, ulong deliveredRevision, ulong scanStart = 0, int remainingCount = 0)
    {
        _packedEpoch = epoch;
        _packedTableRevision = tableRevision;
        _packedDeliveredRevision = deliveredRevision;
        var isScanning = scanStart > deliveredRevision;
        var scanLag = isScanning ? tableRevision - scanStart : NoScanLag;
        var hasProgress = isScanning || remainingCount > 0;
        var isTooLarge = (isScanning && scanLag >= NoScanLag) || (ulong)remainingCount > MaxRemaining;
        if (!hasProgress || isTooLarge)
            return; // keep the plain format, which drops any partial progress
        if (tableRevision <= MaxExtendedRevision)
        {
            var lowLag = scanLag & LowLagMask;
            var highLag = scanLag >> LowLagBits;
            _packedTableRevision |= ExtendedFlag | (lowLag << ExtendedRevisionBits);
            _packedDeliveredRevision |= ((highLag << RemainingBits) | (uint)remainingCount) << ExtendedRevisionBits;
        }
        else if (tableRevision <= MaxWideRevision)
        {
            var progress = (scanLag << RemainingBits) | (uint)remainingCount;
            var highPart = progress >> (2 * ProgressPartBits);
            var middlePart = (progress >> ProgressPartBits) & ProgressPartMask;
            var lowPart = progress & ProgressPartMask;
            _packedEpoch = (highPart << EpochTimeBits) | (epoch & EpochTimeMask);
            _packedTableRevision |= WideFlag | (middlePart << WideRevisionBits);
            _packedDeliveredRevision |= lowPart << WideRevisionBits;
        }
    }

    /// <summary>Gets the checkpoint as opaque text of at most 50 characters, which is safe in a URL.</summary>
    /// <exception cref="FormatException">The assigned text is not a checkpoint.</exception>
    public string Token
    {
        get => string.Create(CultureInfo.InvariantCulture, $"{_packedEpoch:x}-{_packedTableRevision:x}-{_packedDeliveredRevision:x}");
        init => this = Parse(value);
    }

    /// <summary>The table's revision when the checkpoint was issued.</summary>
    internal ulong TableRevision => HasPackedProgress ? _packedTableRevision & RevisionMask : _packedTableRevision;

    /// <summary>The revision up to which changes have been delivered to the reader.</summary>
    internal ulong DeliveredRevision =>
        HasPackedProgress ? Math.Min(_packedDeliveredRevision & RevisionMask, TableRevision) : _packedDeliveredRevision;

    /// <summary>
    /// If the reader is still receiving the full set of rows after a reset, the table's revision at that reset; otherwise, 0. The reader
    /// does not need removals from before this revision.
    /// </summary>
    internal ulong ScanStart => HasPackedProgress && ScanLag < Math.Min(NoScanLag, TableRevision) ? TableRevision - ScanLag : 0;

    /// <summary>How many changes of the next revision have yet to be delivered. Zero means that the whole revision must be delivered.</summary>
    internal int RemainingCount => HasPackedProgress ? (int)PackedRemaining : 0;

    private ulong PackedRemaining => (IsWide ? WideProgress : _packedDeliveredRevision >> ExtendedRevisionBits) & MaxRemaining;

    private bool HasPackedProgress => (_packedTableRevision & (ExtendedFlag | WideFlag)) != 0;

    private bool IsWide => (_packedTableRevision & (ExtendedFlag | WideFlag)) == WideFlag;

    private ulong RevisionMask => IsWide ? MaxWideRevision : MaxExtendedRevision;

    private ulong WideProgress => ((_packedEpoch >> EpochTimeBits) << (2 * ProgressPartBits))
        | (((_packedTableRevision >> WideRevisionBits) & ProgressPartMask) << ProgressPartBits)
        | ((_packedDeliveredRevision >> WideRevisionBits) & ProgressPartMask);

    private ulong ScanLag => IsWide
        ? WideProgress >> RemainingBits
        : ((_packedTableRevision >> ExtendedRevisionBits) & LowLagMask)
            | ((_packedDeliveredRevision >> (ExtendedRevisionBits + RemainingBits)) << LowLagBits);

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
        var numbers = token?.Length > SettingText.MaxScalarLength ? null : token?.Trim().Split('-', 4).Select(ParseHex).ToArray();
        if (numbers is not [{ } epoch, { } tableRevision, { } deliveredRevision]
            || deliveredRevision > tableRevision) // also valid for packed numbers, because the format flag makes tableRevision the larger
            return false;
        checkpoint = new TableCheckpoint(epoch, tableRevision, deliveredRevision); // the numbers are already packed, and are stored unchanged
        return true;

        static ulong? ParseHex(string text) =>
            ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number) ? number : null;
    }

    /// <summary>Returns the <see cref="Token"/>.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => Token;

    /// <summary>Whether the checkpoint was issued in the epoch (leader term) with the given id.</summary>
    internal bool IsFromEpoch(ulong id) => IsWide ? (id & EpochTimeMask) == (_packedEpoch & EpochTimeMask) : id == _packedEpoch;
}
