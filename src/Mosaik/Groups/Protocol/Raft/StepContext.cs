using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The context that the Raft core's components share while they process an input: the current time, and the effects.</summary>
/// <remarks>
/// The core performs no I/O. It collects its output in the <i>effects</i>, which the event loop executes afterwards. A frame is a
/// reference-counted encoded message. The Send and Broadcast methods take over the caller's reference.
/// </remarks>
internal sealed class StepContext(BondTable bonds)
{
    public TimeSpan Now { get; private set; }

    public RaftEffects Effects { get; private set; } = new();

    public void Begin(TimeSpan now, RaftEffects effects)
    {
        Invariant.Holds(now >= Now);
        (Now, Effects) = (now, effects);
    }

    /// <summary>
    /// Sends a frame on one specific bond (connection). It is never sent on a later bond, because a restarted peer could mistake it for the
    /// response to a new request.
    /// </summary>
    public void Send(BondView destination, SharedFrame frame, FrameKind kind = FrameKind.Message) =>
        Effects.Frames.Add(new OutgoingFrame(destination.Number, IsBroadcast: false, frame, kind));

    /// <summary>Sends a frame that has further destinations. The caller keeps its reference.</summary>
    public void SendShared(BondView destination, SharedFrame frame, FrameKind kind)
    {
        frame.AddReference();
        Send(destination, frame, kind);
    }

    public void Send(PeerId destination, SharedFrame frame, FrameKind kind = FrameKind.Message)
    {
        if (bonds.Find(destination) is { } bond)
            Send(bond, frame, kind);
        else
            frame.Release();
    }

    /// <summary>Sends a frame on all current bonds. Bonds are numbered in ascending order, so the newest number excludes later bonds.</summary>
    public void Broadcast(SharedFrame frame, FrameKind kind = FrameKind.Message)
    {
        if (bonds.Count == 0)
            frame.Release();
        else
            Effects.Frames.Add(new OutgoingFrame(bonds.NewestBondNumber, IsBroadcast: true, frame, kind));
    }

    public void RaiseEvent(RaftEvent item) => Effects.Events.Add(item);

    /// <summary>Fails an application's call. The outcome tells the caller whether its commands may still take effect.</summary>
    public void FailCall(object call, OfflineOutcome outcome, OfflineReason reason) =>
        Effects.CommandCompletions.Add(new CommandCompletion(call, new(outcome, reason), null));
}
