using Microsoft.EntityFrameworkCore;
using Mosaik.Jobs;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>Job control while its caller holds SQLite's only write lock.</summary>
public sealed class OutboxLockTests
{
    [Fact, Slow]
    public async Task CancelAsync_does_not_wait_for_the_transaction_of_its_caller()
    {
        await using var shop = await OutboxShop.StartAsync();
        var db = shop.Open();
        Assert.SkipUnless(db.Database.IsSqlite(), "Other databases lock single rows.");

        // The queue has room for only one of the jobs, so the others stay in the outbox.
        await using var small = shop.Network.Jobs.WorkQueue<string>("small", new() { MaxBytes = 8192, WriteTimeout = TimeSpan.FromSeconds(5) });
        await small.When.Online();
        foreach (var id in (string[])["blocker", "first", "second", "last"])
            db.Enqueue(small, new string('x', 5000), new() { Id = id });
        await db.SaveChangesAsync();
        await BusyMachine.UntilAsync(async () => await db.Set<Dictionary<string, object>>("MosaikOutbox").CountAsync() == 3);

        await using (await db.Database.BeginTransactionAsync())
        {
            Assert.True(await small.CancelAsync("first"));
            Assert.False(await small.CancelAsync("first"));
            Assert.Equal(JobState.Canceled, (await small.GetStatusAsync("first"))?.State);

            // The queue accepts no further row until the outbox has deleted the first one.
            var error = await Assert.ThrowsAsync<TimeoutException>(() => small.CancelAsync("second").AsTask());
            Assert.Contains("db.Cancel", error.Message, StringComparison.Ordinal);
        }

        Assert.True(await small.CancelAsync("second"));
        var handledCount = 0;
        using var stop = new CancellationTokenSource();
        var worker = small.ProcessAsync((_, _) => Task.FromResult(Interlocked.Increment(ref handledCount)), cancellationToken: stop.Token);
        Assert.Equal(JobState.Completed, (await small.WaitAsync("last").AsTask().WaitAsync(BusyMachine.Timeout))?.State);
        await stop.CancelAsync();
        await worker;
        Assert.Equal(2, handledCount);
    }
}
