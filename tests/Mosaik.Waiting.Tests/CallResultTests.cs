namespace Mosaik.Waiting.Tests;

public sealed class CallResultTests
{
    [Fact]
    public async Task An_early_result_wins_over_an_exception_and_a_cancellation()
    {
        var result = new CallResult<int>(TaskScheduler.Default);
        result.TrySetResult(7);
        result.TrySetException(new IOException());
        Assert.Equal(7, await result.WaitAsync(new CancellationToken(canceled: true)));
    }

    [Fact]
    public async Task A_result_after_the_cancellation_is_ignored()
    {
        using var source = new CancellationTokenSource();
        var result = new CallResult<int>(TaskScheduler.Default);
        var wait = result.WaitAsync(source.Token);
        await source.CancelAsync();
        result.TrySetResult(7);
        Assert.Equal(source.Token, (await Assert.ThrowsAsync<OperationCanceledException>(async () => await wait)).CancellationToken);
    }
}
