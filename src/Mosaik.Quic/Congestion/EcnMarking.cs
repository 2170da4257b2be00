namespace Mosaik.Quic.Congestion;

/// <summary>ECN validation for one path: decides from the peer's ECN counts whether to mark packets (RFC 9000 §13.4.2).</summary>
/// <remarks>
/// The first <see cref="TestPacketCount"/> packets are marked ECT(0). Once a marked packet is acknowledged with consistent ECN counts, all
/// further packets are marked. Validation fails if the counts are missing or too small (a middlebox clears the mark), if the counts include
/// marks that were never sent, or if marked packets keep getting lost (a middlebox drops them). Ordinary congestion can also drop dozens of
/// consecutive packets, so after validation a burst of losses counts only once; see <see cref="MaxLossRounds"/>.
/// </remarks>
internal sealed class EcnMarking
{
    public const int TestPacketCount = 10;

    /// <summary>The number of consecutive losses that fail the test.</summary>
    public const int MaxLostTestPackets = 3;

    /// <summary>
    /// The number of consecutive loss rounds after which marking is disabled on a validated path. Such losses suggest that the route has
    /// changed. A loss starts a new round if the packet was sent after the previous loss was detected.
    /// </summary>
    public const int MaxLossRounds = 3;

    private int _testPacketsSent;
    private int _consecutiveLosses;
    private TimeSpan _lossDetectedAt = TimeSpan.MinValue;
    private bool _isValidated;
    private bool _markedPacketsLost;
    private bool _hasInvalidCounts;

    public bool HasFailed => _markedPacketsLost || _hasInvalidCounts;

    public bool IsTesting => !HasFailed && !_isValidated;

    /// <summary>Whether outgoing packets should be marked ECT(0).</summary>
    public bool ShouldMark => !HasFailed && (_isValidated || _testPacketsSent < TestPacketCount);

    public void OnSent()
    {
        if (!_isValidated)
            _testPacketsSent++;
    }

    public void OnLost(TimeSpan now, TimeSpan sentAt)
    {
        if (_isValidated && sentAt <= _lossDetectedAt)
            return;
        _lossDetectedAt = now;
        _markedPacketsLost |= ++_consecutiveLosses >= (_isValidated ? MaxLossRounds : MaxLostTestPackets);
    }

    /// <summary>Restarts validation after losses turned out to be spurious. Does not clear a failure caused by invalid ECN counts.</summary>
    public void OnLossesUndone()
    {
        _markedPacketsLost = false;
        _consecutiveLosses = 0;
        _testPacketsSent = 0;
    }

    /// <summary>
    /// Validates the counts of an ACK frame that raises the largest acknowledged packet number. Returns true if they report congestion.
    /// </summary>
    /// <param name="ackedCount">The number of newly acknowledged marked packets, on any path.</param>
    /// <param name="includesThisPath">Whether any of those packets was sent on this path.</param>
    /// <param name="sentCount">Marked packets sent in this packet number space.</param>
    /// <param name="previousCounts">The previous ECN counts. <c>Experienced</c> counts Congestion Experienced (ECN-CE) marks.</param>
    /// <param name="counts">The frame's ECN counts; all 0 if it has none.</param>
    public bool OnAcknowledged(
        ulong ackedCount, bool includesThisPath, ulong sentCount,
        (ulong Ect0, ulong Ect1, ulong Experienced) previousCounts, (ulong Ect0, ulong Ect1, ulong Experienced) counts)
    {
        if (includesThisPath)
            _consecutiveLosses = 0;
        var countsDecreased = counts.Ect0 < previousCounts.Ect0 || counts.Experienced < previousCounts.Experienced;
        var receivedCount = counts.Ect0 + counts.Experienced;
        var reportsUnsentMarks = counts.Ect1 > 0 || receivedCount > sentCount;
        if (countsDecreased || reportsUnsentMarks || receivedCount - previousCounts.Ect0 - previousCounts.Experienced < ackedCount)
        {
            _hasInvalidCounts = true;
            return false;
        }
        _isValidated |= includesThisPath;
        return counts.Experienced > previousCounts.Experienced;
    }
}
