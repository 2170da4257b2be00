namespace Mosaik.Waiting.Tests;

public sealed class UnstoppableWorkTests
{
    [Fact]
    public async Task Cancellation_abandons_the_wait_before_the_work_completes()
    {
        var work = new TaskCompletionSource<int>();
        using var stop = new CancellationTokenSource();
        var waiting = work.Task.WaitOrAbandonAsync(stop.Token);
        stop.Cancel();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        work.SetResult(1);
        Assert.Equal(1, await work.Task.WaitOrAbandonAsync(CancellationToken.None));
    }
}
