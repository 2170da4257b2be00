using System.Runtime.InteropServices;
using Mosaik.Quic.Recovery;
using Mosaik.Quic.Wire;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>The path ids that may be used at the moment, and the frames that keep both ends' books of them alike.</summary>
/// <remarks>
/// There are always <see cref="MaxPaths"/> of them. An id is never used twice: when both ends have abandoned a path and nothing
/// can be under way on it, the next id takes its place, and MAX_PATH_ID says so.
/// </remarks>
internal sealed class PathTable
{
    /// <summary>Paths at a time, those that wait to be forgotten included.</summary>
    public const uint MaxPaths = 8;

    /// <summary>Our connection ids for each further path: one to use, one for a change of address.</summary>
    private const ulong IdsPerPath = 2;

    private readonly List<PathSlot> _slots = new((int)MaxPaths);    // ascending
    private readonly ConnectionIds _firstIds;
    private uint _ownMax = MaxPaths - 1;
    private uint _peerMax;
    private bool _mustSendMax;

    /// <summary>Begins with the path of the handshake, and issues ids for the others.</summary>
    public PathTable(NumberedPath first, uint peerMax)
    {
        _firstIds = first.Ids;
        _peerMax = peerMax;
        _slots.Add(new PathSlot(0, first.Ids) { Path = first });
        for (var id = 1u; id <= _ownMax; id++)
            _slots.Add(new PathSlot(id, _firstIds.ForPath(id)));
        IssueIds();
    }

    /// <summary>All of them, ascending.</summary>
    public ReadOnlySpan<PathSlot> Slots => CollectionsMarshal.AsSpan(_slots);

    /// <summary>Whether frames wait to be written.</summary>
    public bool HasPendingFrames => _mustSendMax || _slots.Exists(static slot => slot.HasPendingFrames);

    /// <summary>The lowest id for which both ends are ready, if there is one.</summary>
    public PathSlot? NextUnused => _slots.Find(static slot => slot.IsUnused && slot.Ids.Local.Count > 0 && !slot.Ids.Remote.Current.IsEmpty);

    /// <summary>Whether the peer may speak of this id at all.</summary>
    public bool IsAllowed(uint id) => id <= _ownMax;

    /// <summary>The slot of an id; null if it is forgotten, or not allowed yet.</summary>
    public PathSlot? Find(ulong id)
    {
        foreach (var slot in Slots)
        {
            if (slot.Id == id)
                return slot;
        }
        return null;
    }

    /// <summary>The slot for which one of our connection ids was issued.</summary>
    public PathSlot? Find(in ConnectionId destination)
    {
        foreach (var slot in Slots)
        {
            if (slot.Ids.Local.Contains(destination))
                return slot;
        }
        return null;
    }

    /// <summary>MAX_PATH_ID; an older one may come late.</summary>
    public void OnMaxPathId(uint id)
    {
        _peerMax = Math.Max(_peerMax, id);
        IssueIds();
    }

    /// <summary>Replaces the ids of paths that have been over for <paramref name="patience"/>.</summary>
    public void ForgetEnded(TimeSpan now, TimeSpan patience)
    {
        for (var i = _slots.Count - 1; i >= 0; i--)
        {
            var slot = _slots[i];
            // A late packet with an id that leads nowhere would be answered with a reset.
            if (!slot.IsOver || now < (slot.ForgetAt ??= now + patience))
                continue;
            slot.Ids.RetireAll();
            _slots.RemoveAt(i);
            if (_ownMax == uint.MaxValue)
                continue;
            _slots.Add(new PathSlot(++_ownMax, _firstIds.ForPath(_ownMax)));
            _mustSendMax = true;
            IssueIds();
        }
    }

    /// <summary>Writes what fits.</summary>
    public void WriteFrames(ref FrameWriter writer, ref SentFrameList frames)
    {
        if (_mustSendMax)
        {
            if (!writer.TryWriteExtension(ExtensionFrames.MaxPathId, _ownMax))
                return;
            _mustSendMax = false;
            frames.Add(new SentFrame(SentFrameKind.MaxPathId, _ownMax));
        }
        foreach (var slot in Slots)
            slot.WriteFrames(ref writer, ref frames);
    }

    /// <summary>MAX_PATH_ID is sent again unless a newer one is under way.</summary>
    public void OnMaxPathIdLost(ulong id) => _mustSendMax |= id == _ownMax;

    private void IssueIds()
    {
        foreach (var slot in Slots)
        {
            if (slot.Id != 0 && slot.Id <= _peerMax && !slot.IsAbandoned)
                slot.Ids.BeginIssuing(IdsPerPath);
        }
    }
}
