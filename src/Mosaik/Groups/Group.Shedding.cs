using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups;

// Refuses writes under overload. A LoadShedder decides when: the call queue has one, and so has each lane of a client session.
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>
    /// Whether a write may be refused under overload. A caller without a token waits for any backlog, and so does a <see cref="PatientCaller"/>.
    /// While the group is offline, a write waits for a leader as usual.
    /// </summary>
    internal bool IsSheddable(CancellationToken cancellationToken) => cancellationToken.CanBeCanceled && IsOnline && !PatientCaller.IsCurrent;

    /// <summary>Makes the status say that this node sheds load.</summary>
    internal void OnWriteShed() => _driver.Statistics.OnWriteShed();

    private TCall SubmitOrShed<TCall>(TCall call, CancellationToken cancellationToken)
        where TCall : CommandCall
    {
        if (!IsSheddable(cancellationToken) || cancellationToken.IsCancellationRequested)
            return Submit(call, cancellationToken);
        call.Result.MakeSheddable(NodeContext);
        if (!_driver.CallQueue.MustRefuse(call.Result.StartedAt))
            return Submit(call, cancellationToken);
        OnWriteShed();
        call.Result.TrySetResult(new(call, new CommandFailure(OfflineOutcome.NotSubmitted, OfflineReason.Overloaded), AssignedRange: null));
        return call;
    }
}
