using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>
/// Runs random sequences of EF Core calls in which each job describes one row. The database is the model: a job must run once if its row
/// was committed, and never otherwise. If the calls leave the intention unclear, the outbox may refuse a call.
/// </summary>
public sealed class OutboxModelTests
{
    private const int Seeds = 500, StepsPerSeed = 20;

    private enum Call
    {
        AddAndEnqueue,
        EnqueueAddAndSave,
        SaveAndEnqueue,
        ExecuteUpdateAndEnqueue,
        Save,
        FailedSave,
        Clear,
        DetachAll,
        ClientWins,
        StoreWins,
        ReloadAndRepeat,
        RetriedTransaction,
        Begin,
        Savepoint,
        RollbackToSavepoint,
        Commit,
        Rollback,
        DisposeTransaction,
    }

    [Fact, Slow]
    public async Task Exactly_the_jobs_of_committed_rows_run()
    {
        await using var shop = await OutboxShop.StartAsync(isPooled: true);
        List<Sequence> sequences = [];
        for (var seed = 0; seed < Seeds; seed++)
        {
            using var scope = shop.CreateScope();
            sequences.Add(new(shop, scope.ServiceProvider.GetRequiredService<StoreContext>(), seed));
            await sequences[seed].RunAsync();
        }

        var jobs = GroupBySeed(await shop.DrainAsync());
        var rows = GroupBySeed(await shop.Open().Purchases.Select(static purchase => purchase.Status).ToArrayAsync());
        Assert.All(sequences, sequence => Assert.Equal(rows[sequence.Name], jobs[sequence.Name]));
        Assert.InRange(jobs.Count, Seeds / 2, Seeds);
        Assert.InRange(sequences.Count(static sequence => sequence.WasRefused), 1, Seeds / 2);

        static ILookup<string, string> GroupBySeed(string[] names) =>
            names.Order(StringComparer.Ordinal).ToLookup(static name => name.Split('/')[0], StringComparer.Ordinal);
    }

    /// <summary>The calls on one context. A refused call ends the sequence, as it ends a request.</summary>
    private sealed class Sequence(OutboxShop shop, StoreContext db, int seed)
    {
        private static readonly Call[] Mix =
            [.. Enum.GetValues<Call>(), Call.AddAndEnqueue, Call.SaveAndEnqueue, Call.Begin, Call.Begin, Call.Savepoint, Call.RollbackToSavepoint, Call.Commit];

        private readonly Random _random = new(seed);
        private readonly List<Call> _calls = [];
        private int _savepointCount, _rowCount;
        private bool _hasUnsavedRows, _hasUnsavedJobs, _mayRefuse;

        public string Name { get; } = $"seed{seed}";

        public bool WasRefused { get; private set; }

        public override string ToString() => $"{Name} ({string.Join(", ", _calls)})";

        public async Task RunAsync()
        {
            try
            {
                for (var i = 0; i < StepsPerSeed; i++)
                    await CallAsync(Mix[_random.Next(Mix.Length)]);
                if (seed % 4 != 0)
                    await CallAsync(Call.Commit);
            }
            catch (Exception error) when (error is InvalidOperationException or DbUpdateException)
            {
                Assert.True(_mayRefuse && error.Message.Contains("outbox jobs", StringComparison.Ordinal), $"{this} threw {error}");
                WasRefused = true;
            }

            db.FailsNextSave = db.FailsNextCommit = false;
        }

        private async Task CallAsync(Call call)
        {
            var transaction = db.Database.CurrentTransaction;
            var isPossible = call switch
            {
                Call.Begin or Call.RetriedTransaction => transaction is null,
                Call.RollbackToSavepoint => _savepointCount > 0,
                Call.SaveAndEnqueue or Call.ExecuteUpdateAndEnqueue or > Call.Begin => transaction is not null,
                _ => true,
            };
            if (!isPossible)
                return;
            _calls.Add(call);

            // The intention is unclear only if the application leaves work unsaved across a failure or a transaction boundary.
            _mayRefuse |= call switch
            {
                Call.Clear or Call.DetachAll => _hasUnsavedJobs && transaction is not null,
                Call.FailedSave => _hasUnsavedJobs,
                _ => call > Call.Begin && _hasUnsavedRows,
            };
            await (call switch
            {
                Call.ClientWins or Call.StoreWins or Call.ReloadAndRepeat => ConflictAsync(call),
                Call.RetriedTransaction => RetryAsync(),
                Call.Begin => EitherAsync(() => db.Database.BeginTransaction(), () => db.Database.BeginTransactionAsync()),
                > Call.Begin => CallTransactionAsync(call, transaction!), // isPossible has checked the transaction
                _ => ChangeAsync(call, CreateName()),
            });
        }

        private async Task ChangeAsync(Call call, string name)
        {
            switch (call)
            {
                case Call.AddAndEnqueue:
                    Add(name);
                    Enqueue(name);
                    break;
                case Call.EnqueueAddAndSave:
                    Enqueue(name);
                    Add(name);
                    await SaveAsync();
                    break;
                case Call.SaveAndEnqueue:
                    Add(name);
                    await SaveAsync();
                    Enqueue(name);
                    break;
                case Call.ExecuteUpdateAndEnqueue:
                    var purchase = Add("new");
                    await SaveAsync();
                    await UpdateAsync(purchase, name);
                    Enqueue(name);
                    break;
                case Call.FailedSave:
                    Add("new");
                    db.FailsNextSave = true;
                    await FailAsync<DbUpdateException>();
                    break;
                case Call.Clear or Call.DetachAll:
                    if (call == Call.Clear)
                        db.ChangeTracker.Clear();
                    db.ChangeTracker.Entries().ToList().ForEach(static entry => entry.State = EntityState.Detached);
                    _hasUnsavedRows = _hasUnsavedJobs = false;
                    break;
                case Call.Save when db.ChangeTracker.HasChanges():
                    await SaveAsync();
                    break;
                default:
                    break;
            }
        }

        private async Task CallTransactionAsync(Call call, IDbContextTransaction transaction)
        {
            _savepointCount = call switch { Call.Savepoint => _savepointCount + 1, Call.RollbackToSavepoint => _random.Next(_savepointCount) + 1, _ => 0 };
            var name = $"s{_savepointCount}";
            await (call switch
            {
                Call.Savepoint => EitherAsync(() => transaction.CreateSavepoint(name), () => transaction.CreateSavepointAsync(name)),
                Call.RollbackToSavepoint => EitherAsync(() => transaction.RollbackToSavepoint(name), () => transaction.RollbackToSavepointAsync(name)),
                Call.Commit => EitherAsync(transaction.Commit, () => transaction.CommitAsync()),
                Call.Rollback => EitherAsync(transaction.Rollback, () => transaction.RollbackAsync()),
                _ => Task.CompletedTask,
            });
            if (call >= Call.Commit)
                await transaction.DisposeAsync();
        }

        private async Task ConflictAsync(Call call)
        {
            var (purchase, name) = (Add("new"), CreateName());
            await SaveAsync();
            await UpdateAsync(purchase, "canceled");
            if (_random.Next(4) == 0)
                await CallAsync(Call.AddAndEnqueue);

            Enqueue(purchase.Status = name);
            await FailAsync<DbUpdateConcurrencyException>();
            if (call == Call.ClientWins)
                db.Entry(purchase).OriginalValues[nameof(Purchase.Status)] = "canceled";
            else
                await db.Entry(purchase).ReloadAsync();
            if (call != Call.StoreWins)
                purchase.Status = name;
            if (call != Call.StoreWins && _random.Next(2) == 0)
                Enqueue(name);
            await FailAsync<InvalidOperationException>();

            // Only the application knows that it has abandoned the change.
            db.ChangeTracker.Clear();
            await SaveAsync();
        }

        private async Task RetryAsync()
        {
            var (purchase, name) = (Add("new"), CreateName());
            await SaveAsync();
            var (attempts, failsAtCommit, variant) = (0, _random.Next(2) == 0, _random.Next(4));
            _mayRefuse |= variant is (0 or 2); // the retry saves before it has replaced the job
            var earlierCall = _random.Next(2) == 0 ? Call.SaveAndEnqueue : Call.EnqueueAddAndSave;
            await new RetryStrategy(db).ExecuteAsync(async () =>
            {
                await using var transaction = await db.Database.BeginTransactionAsync();
                var isFirst = attempts++ == 0;
                if (variant == 0) // an earlier save in the retry also writes what the failed attempt has left
                    await ChangeAsync(earlierCall, CreateName());
                purchase.Status = variant == 1 ? CreateName() : name; // each attempt computes another payload
                db.Entry(purchase).State = EntityState.Modified;
                if (isFirst || variant != 2 || failsAtCommit) // a domain event is dispatched only once
                    Enqueue(purchase.Status);
                (db.FailsNextSave, db.FailsNextCommit) = (isFirst && !failsAtCommit, isFirst && failsAtCommit);
                await db.SaveChangesAsync(acceptAllChangesOnSuccess: false);
                await transaction.CommitAsync();
            });
            db.ChangeTracker.AcceptAllChanges();
            _hasUnsavedJobs = false;
            Assert.Equal(2, attempts);
        }

        private async Task FailAsync<TException>()
            where TException : Exception
        {
            try
            {
                await SaveAsync();
            }
            catch (TException)
            {
                return;
            }

            Assert.Fail($"{this} has not failed.");
        }

        private async Task SaveAsync()
        {
            await EitherAsync(() => db.SaveChanges(), () => db.SaveChangesAsync());
            _hasUnsavedRows = _hasUnsavedJobs = false;
        }

        private string CreateName() => $"{Name}/{_calls.Count}/{++_rowCount}";

        private Purchase Add(string status)
        {
            _hasUnsavedRows = true;
            return db.Add(new Purchase { Id = (seed * 1000) + ++_rowCount, Status = status }).Entity; // SQLite reuses generated keys after a rollback
        }

        private void Enqueue(string name)
        {
            _hasUnsavedJobs = true;
            db.Enqueue(shop.Mails, name);
        }

        private Task<int> UpdateAsync(Purchase purchase, string status) =>
            db.Purchases.Where(row => row.Id == purchase.Id).ExecuteUpdateAsync(set => set.SetProperty(static row => row.Status, status));

        private Task EitherAsync(Action call, Func<Task> asyncCall)
        {
            if (_random.Next(2) == 0)
                return asyncCall();
            call();
            return Task.CompletedTask;
        }
    }
}
