using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.Collections;

/// <summary>
/// A position in the change feed of a table, which is valid on every member and across restarts. Store it as its <see cref="Token"/>, or
/// serialize it as JSON. The default value starts the feed with a reset, after which the reader receives all rows.
/// </summary>
[StructLayout(LayoutKind.Auto)]
public readonly record struct TableCheckpoint
{
    // A plain checkpoint is three numbers: the id of an epoch (leader term) and two revisions. Two other formats add the reader's progress:
    // RemainingCount and the scan lag (TableRevision minus ScanStart). The extended format packs them into the high bits of the two
    // revisions (docs/protocol/tables.md#change-feed). Older Mosaik versions do not understand those bits, and reset the feed.
    private const int RevisionBits = 44, RemainingBits = 14, LowLagBits = 19;
    private const ulong ExtendedFlag = 1UL << 63, MaxRevision = (1UL << RevisionBits) - 1, MaxRemaining = (1 << RemainingBits) - 1;
    private const ulong LowLagMask = (1 << LowLagBits) - 1, NoScanLag = (1 << 24) - 1;

    // The wide format is for a table restored from a backup, whose revisions need 53 bits. It keeps only the timestamp bits of the epoch
    // id, and spreads the progress over the high bits of all three numbers.
    private const int WideRevisionBits = 53, SpareBits = 9, EpochTimeBits = 44;
    private const ulong WideFlag = 1UL << 62, MaxWideRevision = (1UL << WideRevisionBits) - 1, SpareMask = (1 << SpareBits) - 1, EpochTimeMask = (1UL << EpochTimeBits) - 1;

    private readonly ulong _packedEpoch, _packedTableRevision, _packedDeliveredRevision;

    internal TableCheckpoint(ulong epoch, ulong tableRevision, ulong deliveredRevision, ulong scanStart = 0, int remainingCount = 0)
    {
        (_packedEpoch, _packedTableRevision, _packedDeliveredRevision) = (epoch, tableRevision, deliveredRevision);
        var isScanning = scanStart > deliveredRevision;
        var scanLag = isScanning ? tableRevision - scanStart : NoScanLag;
        if (!(isScanning ? scanLag < NoScanLag : remainingCount > 0) || (ulong)remainingCount > MaxRemaining)
            return; // keep the plain format: there is no progress to record, or it does not fit
        if (tableRevision <= MaxRevision)
        {
            _packedTableRevision |= ExtendedFlag | ((scanLag & LowLagMask) << RevisionBits);
            _packedDeliveredRevision |= (((scanLag >> LowLagBits) << RemainingBits) | (uint)remainingCount) << RevisionBits;
        }
        else if (tableRevision <= MaxWideRevision)
        {
            var progress = (scanLag << RemainingBits) | (uint)remainingCount;
            _packedEpoch = (epoch & EpochTimeMask) | ((progress >> (2 * SpareBits)) << EpochTimeBits);
            _packedTableRevision |= WideFlag | (((progress >> SpareBits) & SpareMask) << WideRevisionBits);
            _packedDeliveredRevision |= (progress & SpareMask) << WideRevisionBits;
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
    internal ulong DeliveredRevision => HasPackedProgress ? Math.Min(_packedDeliveredRevision & RevisionMask, TableRevision) : _packedDeliveredRevision;

    /// <summary>
    /// If the reader is still receiving the full set of rows after a reset, the table's revision at that reset; otherwise, 0. The reader
    /// does not need removals from before this revision.
    /// </summary>
    internal ulong ScanStart => HasPackedProgress && ScanLag < Math.Min(NoScanLag, TableRevision) ? TableRevision - ScanLag : 0;

    /// <summary>How many changes of the next revision have yet to be delivered. Zero means that the whole revision must be delivered.</summary>
    internal int RemainingCount => HasPackedProgress ? (int)((IsWide ? WideProgress : _packedDeliveredRevision >> RevisionBits) & MaxRemaining) : 0;

    private bool HasPackedProgress => _packedTableRevision >= WideFlag;

    private bool IsWide => _packedTableRevision is >= WideFlag and < ExtendedFlag;

    private ulong RevisionMask => IsWide ? MaxWideRevision : MaxRevision;

    private ulong WideProgress =>
        ((_packedEpoch >> EpochTimeBits) << (2 * SpareBits)) | (((_packedTableRevision >> WideRevisionBits) & SpareMask) << SpareBits) | ((_packedDeliveredRevision >> WideRevisionBits) & SpareMask);

    private ulong ScanLag => IsWide
        ? WideProgress >> RemainingBits
        : ((_packedTableRevision >> RevisionBits) & LowLagMask) | ((_packedDeliveredRevision >> (RevisionBits + RemainingBits)) << LowLagBits);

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
        if (token?.Trim().Split('-', 4).Select(ParseHex).ToArray() is not [{ } epoch, { } tableRevision, { } deliveredRevision] || deliveredRevision > tableRevision)
            return false;
        checkpoint = new TableCheckpoint(epoch, tableRevision, deliveredRevision);
        return true;

        static ulong? ParseHex(string text) => ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number) ? number : null;
    }

    /// <summary>Returns the <see cref="Token"/>.</summary>
    /// <returns>The string representation.</returns>
    public override string ToString() => Token;

    /// <summary>Whether the checkpoint was issued in the epoch (leader term) with the given id.</summary>
    internal bool IsFromEpoch(ulong id) => IsWide ? (id & EpochTimeMask) == (_packedEpoch & EpochTimeMask) : id == _packedEpoch;
}
