using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>The state of one path id (unused, open, abandoned by one side or by both) and its PATH_STATUS and PATH_ABANDON frames.</summary>
internal sealed class PathSlot(uint pathId, ConnectionIds connectionIds)
{
    /// <summary>The PATH_ABANDON code for a path that is no longer needed.</summary>
    public const ulong NotNeededCode = 0x3e;

    /// <summary>The PATH_ABANDON code for an unresponsive path.</summary>
    public const ulong UnstableCode = 0x3e76;

    private ulong _statusSequenceNumber;            // sequence number of our newest PATH_STATUS
    private ulong? _peerStatusSequenceNumber;
    private bool _isBackup;
    private bool _mustSendStatus;
    private ulong? _abandonCode;
    private bool _mustSendAbandon;
    private bool _isAbandonAcknowledged;

    public uint Id => pathId;

    /// <summary>The path's connection ids, which are exchanged before the path is needed.</summary>
    public ConnectionIds Ids => connectionIds;

    /// <summary>The path, while it is open.</summary>
    public ConnectionPath? Path { get; set; }

    /// <summary>Whether the peer prefers to receive data on another path.</summary>
    public bool IsPeerBackup { get; private set; }

    /// <summary>Whether this side has abandoned the path.</summary>
    public bool IsAbandoned => _abandonCode is not null;

    public bool IsAbandonedByPeer { get; set; }

    /// <summary>Whether a path may still be opened with this id.</summary>
    public bool IsUnused => Path is null && !IsAbandoned && !IsAbandonedByPeer;

    /// <summary>Whether both sides have abandoned the path and our PATH_ABANDON is acknowledged.</summary>
    public bool IsClosed => _isAbandonAcknowledged && IsAbandonedByPeer;

    /// <summary>When the slot can be removed because no packets remain in flight; null until <see cref="IsClosed"/>.</summary>
    public TimeSpan? RemoveAt { get; set; }

    public bool HasPendingFrames => IsAbandoned ? _mustSendAbandon : _mustSendStatus || connectionIds.HasPendingFrames;

    /// <summary>Sets whether we prefer to receive data on another path, and sends PATH_STATUS if that changed.</summary>
    public void SetBackup(bool isBackup)
    {
        if (isBackup == _isBackup)
            return;
        _isBackup = isBackup;
        _mustSendStatus = true;
        _statusSequenceNumber++;
    }

    /// <summary>Handles PATH_STATUS_BACKUP or PATH_STATUS_AVAILABLE, which may arrive out of order.</summary>
    public void OnStatus(ulong sequenceNumber, bool isBackup)
    {
        if (sequenceNumber <= _peerStatusSequenceNumber)
            return;
        _peerStatusSequenceNumber = sequenceNumber;
        IsPeerBackup = isBackup;
        // Test the path now. The peer may have detected a failure that we would otherwise notice only at the next keep-alive.
        Path?.IsPingDue |= isBackup;
    }

    /// <summary>Stops using the path and retransmits its in-flight frames on another path.</summary>
    public void Abandon(ulong code)
    {
        _abandonCode = code;
        _mustSendAbandon = true;
        Path?.Loss.RetransmitAll();
        Release();
        Path = null;
    }

    /// <summary>Releases the path's sent packets and reset token.</summary>
    public void Release()
    {
        Path?.ApplicationLevel.Space.Sent.Clear();
        connectionIds.UnregisterPeerToken();
    }

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        if (_abandonCode is { } code)
        {
            if (!_mustSendAbandon || !writer.TryWriteExtension(ExtensionFrames.PathAbandon, pathId, code))
                return;
            _mustSendAbandon = false;
            frames.Add(new SentFrame(SentFrameKind.PathAbandon, pathId));
            return;
        }
        if (_mustSendStatus && writer.TryWriteExtension(_isBackup ? ExtensionFrames.PathBackup : ExtensionFrames.PathAvailable, pathId, _statusSequenceNumber))
        {
            _mustSendStatus = false;
            frames.Add(new SentFrame(SentFrameKind.PathStatus, pathId, _statusSequenceNumber));
        }
        connectionIds.WriteFrames(ref writer, ref frames);
    }

    public void OnAbandonAcknowledged() => (_isAbandonAcknowledged, _mustSendAbandon) = (true, false);

    /// <summary>
    /// Retransmits a lost PATH_ABANDON or PATH_STATUS unless it is outdated. For PATH_STATUS, <c>frame.Offset</c> holds the sequence
    /// number.
    /// </summary>
    public void OnLost(in SentFrame frame)
    {
        if (frame.Kind == SentFrameKind.PathAbandon)
            _mustSendAbandon = !_isAbandonAcknowledged;
        else
            _mustSendStatus |= frame.Offset == _statusSequenceNumber;
    }
}
