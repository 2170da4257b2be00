namespace Mosaik.Waiting.Tests;

/// <summary>Background tasks and timers do not inherit the execution context of the caller that starts them.</summary>
public sealed class CallerContextTests
{
    private static readonly AsyncLocal<string?> Request = new();

    [Fact]
    public async Task Tasks_start_without_the_callers_context()
    {
        Request.Value = "the first one";
        Assert.Null(await TaskScheduler.Default.Start(() => Task.FromResult(Request.Value)));

        var seen = new Completion<string?>();
        TaskScheduler.Default.Post(() =>
        {
            seen.TrySetResult(Request.Value);
            return Task.CompletedTask;
        });
        Assert.Null(await seen.WaitAsync());
        Assert.Equal("the first one", Request.Value);
    }

    [Fact]
    public async Task Timers_run_without_the_callers_context()
    {
        Request.Value = "the first one";
        var seen = new Completion<string?>();
        await using var timer = TimeProvider.System.StartTimer(
            _ => seen.TrySetResult(Request.Value), null, TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        Assert.Null(await seen.WaitAsync());
    }

    [Fact]
    public async Task An_awaiter_resumes_in_its_own_context()
    {
        Request.Value = "the first one";
        var signal = new Signal(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);
        var wait = signal.WaitAsync();
        _ = TaskScheduler.Default.Start(() =>
        {
            signal.Set();
            return Task.CompletedTask;
        });
        await wait;
        Assert.Equal("the first one", Request.Value);
    }

    [Fact]
    public void Context_suppression_can_be_nested()
    {
        using (CallerContext.Leave())
        {
            using (CallerContext.Leave())
                Assert.True(ExecutionContext.IsFlowSuppressed());
            Assert.True(ExecutionContext.IsFlowSuppressed());
        }

        Assert.False(ExecutionContext.IsFlowSuppressed());
    }
}
