using System.Diagnostics.CodeAnalysis;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

// Activates feature level 2 when the application first uses one of its features. The calls that need the level wait outside the session, so
// that a failed activation does not fail other calls.
internal sealed partial class JobDriver
{
    private static readonly TimeSpan SubscribeInterval = TimeSpan.FromSeconds(5);

    private Activation? _activation;
    private TimeSpan _subscribeAt;

    /// <summary>Activates feature level 2, and waits until the local replica has every change that completed before this call.</summary>
    public async ValueTask ActivateAsync(CancellationToken cancellationToken) => await ControlAsync(JobControl.Barrier, cancellationToken).ConfigureAwait(false);

    /// <summary>Defers a call that must wait for the activation of level 2, and returns whether it did. Runs under the lock.</summary>
    private bool TryDefer(Call call)
    {
        if (_activation is null)
        {
            if (!call.NeedsExtension || Group.When.Status.Current.Core.ActiveLevel >= JobLimits.MaxLevel)
                return false;
            var started = _activation = new Activation([], new(StringComparer.Ordinal));
            _ = Context.Scheduler.Start(() => SubmitDeferredAsync(started)); // the task reports its errors through the calls
        }

        // A job that does not need the level must still not overtake a deferred job with the same id or ordering key.
        string?[] names = call.IsJob ? [JobBody.TextOf(new JobBody(call.Job.Body).Id), JobBody.TextOf(new JobBody(call.Job.Body).Key)] : [];
        if (!call.NeedsExtension && !_activation.IdsAndKeys.Overlaps(names.OfType<string>()))
            return false;
        _activation.IdsAndKeys.UnionWith(names.OfType<string>());
        _activation.Calls.Add(call);
        return true;
    }

    [SuppressMessage("Design", "CA1031", Justification = "the deferred calls rethrow the exception")]
    private async Task SubmitDeferredAsync(Activation activation)
    {
        Exception? refusal = null;
        try
        {
            await Group.ActivateFeatureLevelAsync(JobLimits.MaxLevel).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            refusal = error;
        }

        lock (Gate)
        {
            _activation = null;
            foreach (var call in activation.Calls)
            {
                if ((IsClosed ? ClosedError() : call.NeedsExtension ? refusal : null) is { } failure)
                    call.Done.TrySetException(failure);
                else
                    _session.Submit(call, Context.Now);
            }
        }

        Wake();
    }

    /// <summary>Requests the level for the subscriptions of local workers, which keep running in the meantime. Runs under the lock.</summary>
    private void RequestLevelForWorkers()
    {
        if (!_session.AwaitsLevel || Context.Now < _subscribeAt || !Group.IsOnline)
            return;
        var isFirstAttempt = _subscribeAt == default;
        _subscribeAt = Context.Now + SubscribeInterval;
        Context.Scheduler.Post(async () =>
        {
            try
            {
                await ActivateAsync(CancellationToken.None).ConfigureAwait(false);
            }
            catch (Exception error) when (error is MosaikException || _isDisposing || IsClosed || Group.Completion.IsCompleted)
            {
                if (isFirstAttempt && !_isDisposing && !IsClosed)
                    JobsLog.SubscriptionPending(Logger, Name, error.Message);
            }
        });
    }

    private sealed record Activation(List<Call> Calls, HashSet<string> IdsAndKeys);
}
