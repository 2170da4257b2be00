using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>One path id through its life: unused, open, abandoned by one end and by both. And what the ends say about it.</summary>
internal sealed class PathSlot(uint id, ConnectionIds ids)
{
    /// <summary>The code of PATH_ABANDON for a path that is not wanted any more.</summary>
    public const ulong NotWanted = 0x3e;

    /// <summary>The same for one that does not answer.</summary>
    public const ulong Unstable = 0x3e76;

    private ulong _statusNumber;            // of our newest status
    private ulong? _peerStatusNumber;
    private bool _isBackup;
    private bool _mustSendStatus;
    private ulong? _abandonCode;
    private bool _mustSendAbandon;
    private bool _isAbandonAcknowledged;

    /// <summary>The path id.</summary>
    public uint Id => id;

    /// <summary>Its connection ids, which are exchanged before the path is needed.</summary>
    public ConnectionIds Ids => ids;

    /// <summary>The path, while it is open.</summary>
    public NumberedPath? Path { get; set; }

    /// <summary>Whether the peer would rather get its data on another path.</summary>
    public bool IsBackupOfPeer { get; private set; }

    /// <summary>Whether we have given it up.</summary>
    public bool IsAbandoned => _abandonCode is not null;

    /// <summary>Whether the peer has given it up.</summary>
    public bool IsAbandonedByPeer { get; set; }

    /// <summary>Whether a path may still be opened with this id.</summary>
    public bool IsUnused => Path is null && !IsAbandoned && !IsAbandonedByPeer;

    /// <summary>Whether both have given it up, and each knows that of the other.</summary>
    public bool IsOver => _isAbandonAcknowledged && IsAbandonedByPeer;

    /// <summary>When nothing can be under way on it any more; null before it is over.</summary>
    public TimeSpan? ForgetAt { get; set; }

    /// <summary>Whether frames about it wait to be written.</summary>
    public bool HasPendingFrames => IsAbandoned ? _mustSendAbandon : _mustSendStatus || ids.HasPendingFrames;

    /// <summary>Tells the peer, if that is news, whether we would rather get data on another path.</summary>
    public void SetBackup(bool isBackup)
    {
        if (isBackup == _isBackup)
            return;
        (_isBackup, _mustSendStatus) = (isBackup, true);
        _statusNumber++;
    }

    /// <summary>PATH_STATUS_BACKUP or PATH_STATUS_AVAILABLE; they may overtake each other.</summary>
    public void OnStatus(ulong number, bool isBackup)
    {
        if (number <= _peerStatusNumber)
            return;
        (_peerStatusNumber, IsBackupOfPeer) = (number, isBackup);
        // The peer may know of trouble that would show here only with the next keep-alive.
        Path?.IsPingDue |= isBackup;
    }

    /// <summary>Nothing is sent or read on the path any more, and what was under way there is sent again.</summary>
    public void Abandon(ulong code)
    {
        (_abandonCode, _mustSendAbandon) = (code, true);
        Path?.Loss.RepeatAll();
        Release();
        Path = null;
    }

    /// <summary>Gives back what its path holds.</summary>
    public void Release()
    {
        Path?.Application.Space.Sent.Clear();
        ids.UnregisterPeerToken();
    }

    /// <summary>Writes what fits.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        if (_abandonCode is { } code)
        {
            if (!_mustSendAbandon || !writer.TryWriteExtension(ExtensionFrames.PathAbandon, id, code))
                return;
            _mustSendAbandon = false;
            frames.Add(new SentFrame(SentFrameKind.PathAbandon, id));
            return;
        }
        if (_mustSendStatus && writer.TryWriteExtension(_isBackup ? ExtensionFrames.PathBackup : ExtensionFrames.PathAvailable, id, _statusNumber))
        {
            _mustSendStatus = false;
            frames.Add(new SentFrame(SentFrameKind.PathStatus, id, _statusNumber));
        }
        ids.WriteFrames(ref writer, ref frames);
    }

    /// <summary>The peer has our PATH_ABANDON.</summary>
    public void OnAbandonAcknowledged() => (_isAbandonAcknowledged, _mustSendAbandon) = (true, false);

    /// <summary>PATH_ABANDON or PATH_STATUS is sent again while it is news.</summary>
    public void OnLost(in SentFrame frame)
    {
        if (frame.Kind == SentFrameKind.PathAbandon)
            _mustSendAbandon = !_isAbandonAcknowledged;
        else
            _mustSendStatus |= frame.Offset == _statusNumber;
    }
}
