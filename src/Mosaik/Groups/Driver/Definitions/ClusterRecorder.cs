using Mosaik.Groups.Driver.Ports;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>Writes the cluster id to the deployment's record, once per process, and retries until that succeeds. Thread-safe.</summary>
internal sealed class ClusterRecorder(GroupsContext context, IClusterRecord record)
{
    // Leaders may create ids concurrently. A node that restarted before it had learned the recorded one would be refused.
    private static readonly TimeSpan FirstDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(10);

    private int _isStarted;
    private volatile bool _isFailing;

    /// <summary>Whether the last write has failed.</summary>
    public bool IsFailing => _isFailing;

    public void Start()
    {
        if (Volatile.Read(ref _isStarted) == 0 && Interlocked.Exchange(ref _isStarted, 1) == 0)
            context.Discovery.Driver.StartBackgroundTask(() => RunAsync(context.Discovery.Driver.Node.Termination));
    }

    private async Task RunAsync(CancellationToken termination)
    {
        var timer = new Signal(context.Scheduler, context.TimeProvider);
        try
        {
            do
                await timer.WaitAsync(_isFailing ? RetryDelay : FirstDelay, termination).ConfigureAwait(false);
            while (!await TryWriteAsync(termination).ConfigureAwait(false));
            _isFailing = false;
        }
        catch (OperationCanceledException) when (termination.IsCancellationRequested)
        {
            // Another replica, or the next process, writes the record.
        }
    }

    private async Task<bool> TryWriteAsync(CancellationToken termination)
    {
        try
        {
            await record.WriteAsync(context.ClusterId ?? context.Cluster.GetLocalIds()[0], replaces: context.ClusterId is not null, termination).ConfigureAwait(false);
            return true;
        }
        catch (IOException error)
        {
            if (!_isFailing)
                DefinitionsLog.ClusterIdNotRecorded(context.Logger, record.Description, error.Message);
            _isFailing = true;
            return false;
        }
    }
}
