using System.Transactions;
using Microsoft.Data.Sqlite;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Migrations;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>The usual ways to write EF Core code. The explicit tests need PostgreSQL, and <c>eng/scenarios/kill-forwarders</c> runs them.</summary>
public sealed class OutboxTransactionTests
{
    [Fact]
    public async Task A_commit_saves_the_jobs_that_follow_the_last_save()
    {
        await using var shop = await OutboxShop.StartAsync();
        var (db, purchase) = (shop.Open(), new Purchase());
        await using (var transaction = await db.Database.BeginTransactionAsync())
        {
            db.Add(purchase);
            await db.SaveChangesAsync();
            db.Enqueue(shop.Mails, $"{purchase.Id} is new");
            await db.Purchases.ExecuteUpdateAsync(static set => set.SetProperty(static row => row.Status, "paid"));
            db.Enqueue(shop.Mails, $"{purchase.Id} is paid");
            await transaction.CommitAsync();
        }

        Assert.Equal([$"{purchase.Id} is new", $"{purchase.Id} is paid"], await shop.DrainAsync());
    }

    [Fact]
    public async Task An_execution_strategy_enqueues_once_wherever_the_job_is_added()
    {
        await using var shop = await OutboxShop.StartAsync(retries: true);
        var db = shop.Open();
        db.Add(new Purchase { Id = 1 });
        db.Enqueue(shop.Mails, "save");
        db.FailsNextSave = db.FailsNextCommit = true;
        Assert.Equal(2, await db.SaveChangesAsync());

        db.Enqueue(shop.Mails, "alone");
        db.FailsNextSave = true;
        Assert.Equal(1, await db.SaveChangesAsync());

        db.Add(new Purchase { Id = 2 });
        db.Enqueue(shop.Mails, "before");
        db.FailsNextSave = db.FailsNextCommit = true;
        await db.Database.CreateExecutionStrategy().ExecuteInTransactionAsync(
            token =>
            {
                db.Enqueue(shop.Mails, "inside");
                return db.SaveChangesAsync(acceptAllChangesOnSuccess: false, token);
            },
            static _ => Task.FromResult(false));
        db.ChangeTracker.AcceptAllChanges();
        await db.SaveChangesAsync();

        Assert.Equal(["save", "alone", "before", "inside"], await shop.DrainAsync());
        Assert.Equal(2, await db.Purchases.CountAsync());
    }

    [Fact]
    public async Task A_job_of_another_type_does_not_replace_the_job_of_a_failed_save()
    {
        await using var shop = await OutboxShop.StartAsync();
        var db = shop.Open();
        db.Enqueue(shop.Mails, "42", new() { Type = "confirmation" });
        db.FailsNextSave = true;
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        db.Enqueue(shop.Mails, "42", new() { Type = "alert" });
        await AssertRefusedAsync(() => db.SaveChangesAsync(), "ChangeTracker.Clear()");
        Assert.Empty(await shop.DrainAsync());
    }

    [Theory]
    [InlineData("client wins"), InlineData("database wins"), InlineData("repeat"), InlineData("clear")]
    public async Task A_job_that_is_tracked_after_a_conflict_is_refused(string resolution)
    {
        await using var shop = await OutboxShop.StartAsync();
        var (db, purchase) = (shop.Open(), new Purchase());
        db.Add(purchase);
        await db.SaveChangesAsync();
        await db.Purchases.ExecuteUpdateAsync(static set => set.SetProperty(static row => row.Status, "canceled"));
        db.Enqueue(shop.Mails, purchase.Status = "paid");
        var entry = (await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync())).Entries.Single();
        if (resolution == "client wins")
            entry.OriginalValues.SetValues((await entry.GetDatabaseValuesAsync())!); // the row exists
        else
            await entry.ReloadAsync();
        if (resolution == "clear")
            db.ChangeTracker.Clear();
        if (resolution is "repeat" or "clear")
            db.Enqueue(shop.Mails, purchase.Status = "paid");

        var isRefused = resolution != "clear";
        await (isRefused ? AssertRefusedAsync(() => db.SaveChangesAsync(), "ChangeTracker.Clear()") : db.SaveChangesAsync());
        Assert.Equal(isRefused ? [] : ["paid"], await shop.DrainAsync());
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public async Task A_job_is_not_silently_saved_with_the_opposite_of_its_change(bool isRolledBack)
    {
        await using var shop = await OutboxShop.StartAsync();
        var (db, purchase) = (shop.Open(), new Purchase());
        db.Add(purchase);
        await db.SaveChangesAsync();
        await using (isRolledBack ? await db.Database.BeginTransactionAsync() : null)
        {
            db.Enqueue(shop.Mails, purchase.Status = "paid");
            db.FailsNextSave = !isRolledBack;
            if (!isRolledBack)
                await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        }

        purchase.Status = "failed";
        await AssertRefusedAsync(() => db.SaveChangesAsync(), "ChangeTracker.Clear()");
        Assert.Empty(await shop.DrainAsync());
    }

    [Fact]
    public async Task A_rollback_discards_the_job_that_its_commit_would_have_saved()
    {
        await using var shop = await OutboxShop.StartAsync();
        var db = shop.Open();
        await using (await db.Database.BeginTransactionAsync())
        {
            db.Add(new Purchase());
            await db.SaveChangesAsync();
            db.Enqueue(shop.Mails, "new");
        }

        await db.SaveChangesAsync();
        Assert.Empty(await shop.DrainAsync());
        Assert.Single(shop.Log.Warnings, static line => line.Contains("has discarded 1 jobs", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Changes_and_their_jobs_are_not_committed_separately()
    {
        await using var shop = await OutboxShop.StartAsync();
        var db = shop.Open();
        await using (var transaction = await db.Database.BeginTransactionAsync())
        {
            db.Add(new Purchase { Id = 1 });
            db.Enqueue(shop.Mails, "new");
            await AssertRefusedAsync(() => transaction.CommitAsync(), "then call SaveChanges");
        }

        Assert.Empty(await shop.DrainAsync());
        await AssertRefusedAsync(() => db.SaveChangesAsync(), "ChangeTracker.Clear()");
        Assert.Empty(await shop.DrainAsync());
        Assert.Empty(db.Purchases);
    }

    [Theory]
    [InlineData(false), InlineData(true)]
    public async Task A_batch_skips_the_jobs_of_its_failed_items_by_clearing_the_context(bool hasTransaction)
    {
        await using var shop = await OutboxShop.StartAsync();
        var db = shop.Open();
        await using var transaction = hasTransaction ? await db.Database.BeginTransactionAsync() : null;
        for (var item = 1; item <= 6; item++)
        {
            db.Add(new Purchase { Id = item });
            db.Enqueue(shop.Mails, $"{item}");
            db.FailsNextSave = item % 2 == 0;
            Assert.Equal(item % 2 == 0, await Record.ExceptionAsync(() => db.SaveChangesAsync()) is DbUpdateException);
            db.ChangeTracker.Clear();
        }

        await (transaction?.CommitAsync() ?? Task.CompletedTask);
        Assert.Equal(["1", "3", "5"], await shop.DrainAsync());
    }

    [Fact]
    public async Task A_job_alone_is_a_change_and_an_upsert_enqueues_it_again()
    {
        await using var shop = await OutboxShop.StartAsync();
        var (db, other) = (shop.Open(), shop.Open());
        other.Add(new Purchase { Id = 7 });
        await other.SaveChangesAsync();
        db.Enqueue(shop.Mails, "paid");
        Assert.True(db.ChangeTracker.HasChanges());
        db.Add(new Purchase { Id = 7, Status = "paid" });
        await Assert.ThrowsAsync<DbUpdateException>(() => db.SaveChangesAsync());
        db.ChangeTracker.Clear();
        db.Enqueue(shop.Mails, (await db.Purchases.SingleAsync()).Status = "paid");
        await db.SaveChangesAsync();
        Assert.Equal(["paid"], await shop.DrainAsync());
    }

    [Fact]
    public async Task A_job_that_names_an_entity_without_a_key_is_refused()
    {
        await using var shop = await OutboxShop.StartAsync();
        await using var receipts = shop.Network.Jobs.WorkQueue<Receipt>("receipts");
        var (db, purchase) = (shop.Open(), new Purchase());
        db.Enqueue(shop.Mails, "before the entity");
        db.Add(purchase);
        Action[] mistakes =
        [
            () => db.Enqueue(shop.Mails, $"Your purchase #{purchase.Id}."),
            () => db.Enqueue(shop.Mails, "paid", new() { Id = $"purchase/{purchase.Id}" }),
            () => db.Enqueue(receipts, new Receipt(purchase.Id, "")),
        ];

        // On PostgreSQL, the model uses HiLo, which generates the key in Add.
        var expected = db.Database.IsNpgsql() ? null : "The job cannot contain the key of the new Purchase";
        Assert.All(mistakes, mistake => Assert.Equal(expected, Record.Exception(mistake)?.Message.Split(',')[0]));
        await db.SaveChangesAsync();
        Assert.All(mistakes, static corrected => Assert.Null(Record.Exception(corrected)));
        await db.SaveChangesAsync();
    }

    [Fact]
    public async Task The_outbox_needs_no_migration_of_a_model_that_was_built_without_its_services()
    {
        await using var shop = await OutboxShop.StartAsync();
        var (db, options) = (shop.Open(), new DbContextOptionsBuilder<StoreContext>());
        await using var plain = new StoreContext((db.Database.IsNpgsql() ? options.UseNpgsql() : options.UseSqlite()).Options);
        Assert.Empty(db.GetService<IMigrationsModelDiffer>().GetDifferences(
            plain.GetService<IDesignTimeModel>().Model.GetRelationalModel(), db.GetService<IDesignTimeModel>().Model.GetRelationalModel()));
    }

    [Theory, Slow]
    [InlineData(false), InlineData(true)]
    public async Task A_context_that_is_disposed_with_a_job_after_its_last_save_throws(bool isPooled)
    {
        await using var shop = await OutboxShop.StartAsync(isPooled: isPooled);
        using var scope = shop.CreateScope();
        var db = scope.ServiceProvider.GetRequiredService<StoreContext>();
        var connection = db.Database.GetDbConnection();
        await db.Database.OpenConnectionAsync();
        db.Add(new Purchase());
        await db.SaveChangesAsync();
        db.Enqueue(shop.Mails, "forgotten");

        await AssertRefusedAsync(() => ((IAsyncDisposable)scope).DisposeAsync().AsTask(), "call SaveChanges after Enqueue");

        Assert.Equal(System.Data.ConnectionState.Closed, connection.State);
        Assert.Empty(await shop.DrainAsync());
    }

    [Theory, Slow]
    [InlineData(false), InlineData(true)]
    public async Task Disposal_hides_no_exception_of_a_request_that_has_written_nothing(bool isPooled)
    {
        await using var shop = await OutboxShop.StartAsync(isPooled: isPooled);
        await RunAsync(static db => db.SaveChangesAsync()); // a pool reuses this context

        await Assert.ThrowsAsync<TimeoutException>(() => RunAsync(db =>
        {
            db.Enqueue(shop.Mails, "abandoned");
            throw new TimeoutException();
        }));
        await AssertRefusedAsync(() => RunAsync(async db =>
        {
            await db.Purchases.ExecuteDeleteAsync();
            db.Enqueue(shop.Mails, "forgotten");
        }), "call SaveChanges after Enqueue");
        Assert.Empty(await shop.DrainAsync());

        async Task RunAsync(Func<StoreContext, Task> request)
        {
            using var scope = shop.CreateScope();
            await request(scope.ServiceProvider.GetRequiredService<StoreContext>());
        }
    }

    [Theory, Slow]
    [InlineData(false), InlineData(true)]
    public async Task A_context_that_loses_jobs_together_with_their_changes_hides_no_exception(bool isPooled)
    {
        await using var shop = await OutboxShop.StartAsync(isPooled: isPooled);
        var seed = shop.Open();
        seed.Add(new Purchase { Id = 1 });
        await seed.SaveChangesAsync();
        Action<StoreContext>[] abandonedRequests =
        [
            db => db.Enqueue(shop.Mails, db.Purchases.Single().Status = "paid"),
            db =>
            {
                db.Enqueue(shop.Mails, "new");
                db.Add(new Purchase { Id = 2 });
            },
            db =>
            {
                db.Database.BeginTransaction();
                db.Enqueue(shop.Mails, "rolled back");
            },
        ];
        foreach (var request in abandonedRequests)
        {
            using var scope = shop.CreateScope();
            request(scope.ServiceProvider.GetRequiredService<StoreContext>());
        }

        Assert.Equal(3, shop.Log.Warnings.Count(static line => line.Contains("StoreContext was disposed with 1 unsaved jobs", StringComparison.Ordinal)));
        Assert.Empty(await shop.DrainAsync());
    }

    [Fact]
    public async Task Interceptors_may_stamp_entities_and_enqueue()
    {
        var auditor = new Auditor();
        await using var shop = await OutboxShop.StartAsync(options => options.AddInterceptors(auditor));
        auditor.Shop = shop;
        var db = shop.Open();
        db.Add(new Purchase { Id = 1 });
        await db.SaveChangesAsync();
        await using (var transaction = await db.Database.BeginTransactionAsync())
        {
            db.Add(new Purchase { Id = 2 });
            await db.SaveChangesAsync();
            await transaction.CommitAsync();
        }

        auditor.Shop = null;
        Assert.Equal(["saving", "saved", "saving", "saved"], await shop.DrainAsync());
        Assert.Equal(4, auditor.SaveCount); // two markers, and none of the forwarder
    }

    [Fact]
    public async Task A_context_with_its_own_internal_services_commits_its_jobs()
    {
        await using var connection = new SqliteConnection("DataSource=:memory:");
        await connection.OpenAsync();
        await using var services = new ServiceCollection().AddEntityFrameworkSqlite().BuildServiceProvider();
        await using var shop = await OutboxShop.StartAsync(options => options.UseSqlite(connection).UseInternalServiceProvider(services));
        var db = shop.Open();
        await db.Database.BeginTransactionAsync();
        db.Enqueue(shop.Mails, "saved");
        await db.SaveChangesAsync();
        db.Enqueue(shop.Mails, "unsaved");
        await db.Database.CommitTransactionAsync();
        Assert.Equal(["saved", "unsaved"], await shop.DrainAsync());
    }

    [Fact]
    public async Task The_in_memory_provider_forwards_saved_jobs()
    {
        await using var shop = await OutboxShop.StartAsync(static options => options.UseInMemoryDatabase("shop"));
        var db = shop.Open();
        db.Update(new Purchase { Id = 7 });
        db.Enqueue(shop.Mails, "conflict");
        await Assert.ThrowsAsync<DbUpdateConcurrencyException>(() => db.SaveChangesAsync());
        db.ChangeTracker.Clear();
        db.Add(new Purchase());
        db.Enqueue(shop.Mails, "new");
        await db.SaveChangesAsync();
        Assert.Equal(["new"], await shop.DrainAsync());
    }

    [Fact]
    public async Task The_forwarder_does_not_use_a_shared_in_memory_connection()
    {
        await using var connection = new SqliteConnection("DataSource=:memory:");
        await connection.OpenAsync();
        await using var shop = await OutboxShop.StartAsync(options => options.UseSqlite(connection));
        var db = shop.Open();
        for (var i = 0; i < 100; i++)
        {
            await using var transaction = await db.Database.BeginTransactionAsync();
            db.Add(new Purchase { Id = i + 1 });
            db.Enqueue(shop.Mails, "mail");
            await db.SaveChangesAsync();
            await (i % 10 == 0 ? transaction.RollbackAsync() : transaction.CommitAsync());
            db.ChangeTracker.Clear();
        }

        Assert.Equal(90, (await shop.DrainAsync()).Length);
        Assert.Empty(db.Set<Dictionary<string, object>>("MosaikOutboxCursors"));
    }

    [Fact]
    public async Task A_transaction_scope_with_unsaved_jobs_is_aborted()
    {
        await using var shop = await OutboxShop.StartAsync();
        var db = shop.Open();
        var scope = new TransactionScope(TransactionScopeAsyncFlowOption.Enabled);
        db.Enqueue(shop.Mails, "later");
        scope.Complete();
        Assert.Contains("Call SaveChanges after Enqueue", Assert.Throws<TransactionAbortedException>(scope.Dispose).InnerException?.Message, StringComparison.Ordinal);
        Assert.Empty(await shop.DrainAsync());
    }

    [Fact(Explicit = true)]
    public async Task A_transaction_scope_commits_its_jobs_or_is_aborted()
    {
        await using var shop = await OutboxShop.StartAsync();
        await RunAsync("committed", completes: true, isSaved: true);
        await RunAsync("rolled back", completes: false, isSaved: true);
        var error = await Assert.ThrowsAsync<TransactionAbortedException>(() => RunAsync("unsaved", completes: true, isSaved: false));
        Assert.Contains("Call SaveChanges after Enqueue", error.InnerException?.Message, StringComparison.Ordinal);
        Assert.Equal(["committed"], await shop.DrainAsync());
        Assert.Single(shop.Open().Purchases);

        async Task RunAsync(string job, bool completes, bool isSaved)
        {
            using var scope = new TransactionScope(TransactionScopeAsyncFlowOption.Enabled);
            await using var db = shop.Open();
            db.Add(new Purchase());
            await db.SaveChangesAsync();
            db.Enqueue(shop.Mails, job);
            if (isSaved)
                await db.SaveChangesAsync();
            if (completes)
                scope.Complete();
        }
    }

    [Fact(Explicit = true)]
    public async Task A_serialization_failure_does_not_repeat_the_job()
    {
        await using var shop = await OutboxShop.StartAsync(retries: true);
        var (db, attempts) = (shop.Open(), 0);
        db.Add(new Purchase());
        await db.SaveChangesAsync();
        await db.Database.CreateExecutionStrategy().ExecuteAsync(async () =>
        {
            await using var transaction = await db.Database.BeginTransactionAsync(System.Data.IsolationLevel.RepeatableRead);
            var purchase = await db.Purchases.SingleAsync();
            if (attempts++ == 0)
                await shop.Open().Purchases.ExecuteUpdateAsync(static set => set.SetProperty(static row => row.CreatedAt, DateTime.UnixEpoch));
            purchase.Status = "paid";
            db.Enqueue(shop.Mails, "paid");
            await db.SaveChangesAsync();
            await transaction.CommitAsync();
        });
        Assert.Equal(2, attempts);
        Assert.Equal(["paid"], await shop.DrainAsync());
    }

    private static async Task AssertRefusedAsync(Func<Task> call, string fix) =>
        Assert.Contains(fix, (await Assert.ThrowsAsync<InvalidOperationException>(call)).Message, StringComparison.Ordinal);

    private sealed class Auditor : SaveChangesInterceptor
    {
        public OutboxShop? Shop { get; set; }

        public int SaveCount { get; private set; }

        public override ValueTask<InterceptionResult<int>> SavingChangesAsync(
            DbContextEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
        {
            var db = eventData.Context!; // a save has a context
            SaveCount++;
            if (Shop is not null)
                db.Enqueue(Shop.Mails, "saving");
            foreach (var entry in db.ChangeTracker.Entries().Where(static entry => entry.Metadata.FindProperty("CreatedAt") is not null))
                entry.Property("CreatedAt").CurrentValue = DateTime.UnixEpoch;
            return new(result);
        }

        public override ValueTask<int> SavedChangesAsync(SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken = default)
        {
            if (Shop is not null)
                eventData.Context?.Enqueue(Shop.Mails, "saved");
            return new(result);
        }
    }

    internal sealed record Receipt(long PurchaseId, string Comment);
}
