using System.Runtime.InteropServices;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>The usable path ids of a multipath connection, and the frames that synchronize them with the peer.</summary>
/// <remarks>
/// The table always holds <see cref="MaxPaths"/> path ids, and ids are never reused. When both sides have abandoned a path and its packets
/// are no longer in flight, its id is replaced by the next higher id, which is announced with MAX_PATH_ID.
/// Each path id has a slot, which holds its connection ids (<c>Ids</c>) and, once the id is in use, the path.
/// </remarks>
internal sealed class PathTable
{
    /// <summary>The maximum number of concurrent paths, including closed paths that are still draining.</summary>
    public const uint MaxPaths = 8;

    /// <summary>The number of local connection ids for each additional path: one in use and one spare for an address change.</summary>
    private const ulong ConnectionIdsPerPath = 2;

    private readonly List<PathSlot> _slots = new((int)MaxPaths);    // sorted by path id
    private readonly ConnectionIds _firstPathConnectionIds;
    private uint _localMaxPathId = MaxPaths - 1;
    private uint _peerMaxPathId;
    private bool _mustSendMaxPathId;

    /// <summary>Starts with the handshake's path and issues connection ids for the other paths.</summary>
    public PathTable(ConnectionPath firstPath, uint peerMaxPathId)
    {
        _firstPathConnectionIds = firstPath.Ids;
        _peerMaxPathId = peerMaxPathId;
        _slots.Add(new PathSlot(0, firstPath.Ids) { Path = firstPath });
        for (var id = 1u; id <= _localMaxPathId; id++)
            _slots.Add(new PathSlot(id, _firstPathConnectionIds.CreateForPath(id)));
        IssueConnectionIds();
    }

    public ReadOnlySpan<PathSlot> Slots => CollectionsMarshal.AsSpan(_slots);

    public bool HasPendingFrames => _mustSendMaxPathId || _slots.Exists(static slot => slot.HasPendingFrames);

    /// <summary>The lowest unused path id for which both sides have issued connection ids, if any.</summary>
    public PathSlot? NextUnusedSlot => _slots.Find(static slot => slot.IsUnused && slot.Ids.Local.Count > 0 && !slot.Ids.Remote.Current.IsEmpty);

    /// <summary>Whether the peer may use this path id in a frame.</summary>
    public bool IsAllowed(uint id) => id <= _localMaxPathId;

    /// <summary>Returns the slot of a path id; null if it was removed or is not allowed yet.</summary>
    public PathSlot? Find(ulong id)
    {
        foreach (var slot in Slots)
        {
            if (slot.Id == id)
                return slot;
        }
        return null;
    }

    /// <summary>Returns the slot that a local connection id belongs to, or null.</summary>
    public PathSlot? Find(in ConnectionId destination)
    {
        foreach (var slot in Slots)
        {
            if (slot.Ids.Local.Contains(destination))
                return slot;
        }
        return null;
    }

    /// <summary>Handles MAX_PATH_ID, which may arrive out of order.</summary>
    public void OnMaxPathId(uint id)
    {
        _peerMaxPathId = Math.Max(_peerMaxPathId, id);
        IssueConnectionIds();
    }

    /// <summary>Replaces the ids of paths that have been closed for <paramref name="drainTime"/>.</summary>
    public void RemoveClosed(TimeSpan now, TimeSpan drainTime)
    {
        for (var i = _slots.Count - 1; i >= 0; i--)
        {
            var slot = _slots[i];
            if (!slot.IsClosed)
                continue;
            // Wait first, because a late packet with a retired connection id would trigger a stateless reset.
            slot.RemoveAt ??= now + drainTime;
            if (now < slot.RemoveAt)
                continue;
            slot.Ids.RetireAll();
            _slots.RemoveAt(i);
            if (_localMaxPathId == uint.MaxValue)
                continue;
            _localMaxPathId++;
            _slots.Add(new PathSlot(_localMaxPathId, _firstPathConnectionIds.CreateForPath(_localMaxPathId)));
            _mustSendMaxPathId = true;
            IssueConnectionIds();
        }
    }

    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        if (_mustSendMaxPathId)
        {
            if (!writer.TryWriteExtension(ExtensionFrames.MaxPathId, _localMaxPathId))
                return;
            _mustSendMaxPathId = false;
            frames.Add(new SentFrame(SentFrameKind.MaxPathId, _localMaxPathId));
        }
        foreach (var slot in Slots)
            slot.WriteFrames(ref writer, ref frames);
    }

    /// <summary>Retransmits MAX_PATH_ID unless a newer value has superseded it.</summary>
    public void OnMaxPathIdLost(ulong id) => _mustSendMaxPathId |= id == _localMaxPathId;

    private void IssueConnectionIds()
    {
        foreach (var slot in Slots)
        {
            if (slot.Id != 0 && slot.Id <= _peerMaxPathId && !slot.IsAbandoned)
                slot.Ids.BeginIssuing(ConnectionIdsPerPath);
        }
    }
}
