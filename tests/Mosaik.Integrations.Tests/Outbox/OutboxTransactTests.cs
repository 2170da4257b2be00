using Microsoft.EntityFrameworkCore;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>The form in which a function owns the transaction.</summary>
public sealed class OutboxTransactTests
{
    [Theory]
    [InlineData(false), InlineData(true)]
    public async Task A_retry_enqueues_only_its_own_jobs_with_generated_keys(bool isPooled)
    {
        await using var shop = await OutboxShop.StartAsync(isPooled: isPooled, retries: true, hasFactory: true);
        var attempts = 0;
        var id = await shop.Contexts.TransactAsync(async db =>
        {
            var purchase = db.Add(new Purchase()).Entity;
            await db.SaveChangesAsync();
            db.Enqueue(shop.Mails, $"{purchase.Id} in attempt {++attempts}");
            db.FailsNextSave = attempts < 3;
            return purchase.Id;
        });
        Assert.Equal([$"{id} in attempt 3"], await shop.DrainAsync());
        Assert.Equal(id, (await shop.Open().Purchases.SingleAsync()).Id);
        Assert.DoesNotContain(shop.Log.Warnings, static line => line.Contains("unsaved jobs", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(1), InlineData(31), InlineData(32)]
    public async Task A_conflict_repeats_the_function_a_limited_number_of_times(int conflicts)
    {
        await using var shop = await OutboxShop.StartAsync(hasFactory: true);
        await shop.Contexts.TransactAsync(static async db => await db.AddAsync(new Purchase()));
        var attempts = 0;
        var error = await Record.ExceptionAsync(() => shop.Contexts.TransactAsync(async db =>
        {
            var purchase = await db.Purchases.SingleAsync();
            db.Enqueue(shop.Mails, purchase.Status = $"paid in attempt {++attempts}");
            if (attempts <= conflicts)
                await db.Purchases.ExecuteUpdateAsync(static set => set.SetProperty(static row => row.Status, "changed"));
        }));
        var status = (await shop.Open().Purchases.SingleAsync()).Status;
        Assert.Equal(conflicts < 32 ? (null, $"paid in attempt {conflicts + 1}") : (typeof(DbUpdateConcurrencyException), "new"), (error?.GetType(), status));
        Assert.Equal(conflicts < 32 ? [status] : [], await shop.DrainAsync());
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public async Task A_failed_function_or_commit_is_not_repeated(bool failsAtCommit)
    {
        await using var shop = await OutboxShop.StartAsync(retries: true, hasFactory: true);
        var attempts = 0;
        var error = await Record.ExceptionAsync(() => shop.Contexts.TransactAsync(async db =>
        {
            db.Add(new Purchase());
            await db.SaveChangesAsync();
            db.Enqueue(shop.Mails, $"attempt {++attempts}");
            db.FailsNextCommit = failsAtCommit ? true : throw new FormatException();
        }));
        Assert.IsType(failsAtCommit ? typeof(IOException) : typeof(FormatException), error);
        Assert.Equal((1, 0), (attempts, await shop.Open().Purchases.CountAsync()));
        Assert.Empty(await shop.DrainAsync());
        Assert.DoesNotContain(shop.Log.Warnings, static line => line.Contains("unsaved jobs", StringComparison.Ordinal));
    }

    [Fact]
    public async Task The_in_memory_provider_runs_the_function_without_a_transaction()
    {
        await using var shop = await OutboxShop.StartAsync(static options => options.UseInMemoryDatabase("transact"), hasFactory: true);
        await shop.Contexts.TransactAsync(async db => db.Enqueue(shop.Mails, (await db.AddAsync(new Purchase())).Entity.Status));
        Assert.Equal(["new"], await shop.DrainAsync());
    }
}
