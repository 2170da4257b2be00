using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>A fair asynchronous lock whose waiters continue on the node's scheduler.</summary>
internal sealed class Turns(TaskScheduler scheduler)
{
    private Completion? _last;

    public async ValueTask<IDisposable> WaitAsync(CancellationToken token)
    {
        var done = new Completion(scheduler);
        if (Interlocked.Exchange(ref _last, done) is not { IsCompleted: false } previous)
            return new Turn(done);
        try
        {
            await previous.WaitAsync(token).ConfigureAwait(false);
            return new Turn(done);
        }
        catch (OperationCanceledException)
        {
            scheduler.Post(async () =>
            {
                await previous.WaitAsync(CancellationToken.None).ConfigureAwait(false);
                done.TrySetResult();
            });
            throw;
        }
    }

    private sealed class Turn(Completion done) : IDisposable
    {
        public void Dispose() => done.TrySetResult();
    }
}
