using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>Runs random sequences of EF Core calls, and compares the jobs that run with those of a model.</summary>
public sealed class OutboxModelTests
{
    private const int Seeds = 300, StepsPerSeed = 16;

    private enum Call
    {
        Add,
        Enqueue,
        Save,
        Begin,
        Savepoint,
        RollbackToSavepoint,
        Commit,
        Rollback,
        DisposeTransaction,
        Clear,
        Conflict,
        RepeatedSave,
        RetriedTransaction,
    }

    [Fact]
    public async Task Exactly_the_jobs_of_committed_transactions_run()
    {
        await using var shop = await OutboxShop.StartAsync();
        List<Sequence> sequences = [];
        for (var seed = 0; seed < Seeds; seed++)
        {
            using var scope = shop.CreateScope();
            sequences.Add(new(shop, scope.ServiceProvider.GetRequiredService<StoreContext>(), seed));
            await sequences[seed].RunAsync();
        }

        var jobs = (await shop.DrainAsync()).ToLookup(static job => job.Split('/')[0], StringComparer.Ordinal);
        foreach (var sequence in sequences)
        {
            var actual = jobs[sequence.Name].ToList();
            Assert.True(actual.SequenceEqual(sequence.Committed, StringComparer.Ordinal),
                $"{sequence} ran [{string.Join(' ', actual)}] instead of [{string.Join(' ', sequence.Committed)}]");
        }

        Assert.InRange(sequences.Count(static sequence => sequence.Committed.Count > 0), Seeds / 3, Seeds);
    }

    /// <summary>The calls on one context. A refused call ends the sequence, as it ends a request.</summary>
    private sealed class Sequence(OutboxShop shop, StoreContext db, int seed)
    {
        private static readonly Call[] Mix = [.. Enum.GetValues<Call>(), Call.Enqueue, Call.Enqueue, Call.Enqueue, Call.Save, Call.Begin, Call.Commit];

        private readonly Random _random = new(seed);
        private readonly List<Call> _calls = [];
        private readonly List<string> _outside = []; // enqueued outside a transaction, and not saved
        private readonly List<string> _adopted = []; // enqueued outside the transaction, and saved in it
        private readonly List<string> _inside = [];
        private readonly List<string> _unsaved = [];
        private readonly List<int> _savepoints = []; // how many jobs were inside
        private IDbContextTransaction? _transaction;
        private bool _hasChanges, _savepointHasOutsideJobs, _mayRefuse;

        public string Name { get; } = $"seed{seed}";

        public List<string> Committed { get; } = [];

        public override string ToString() => $"{Name} ({string.Join(", ", _calls)})";

        public async Task RunAsync()
        {
            try
            {
                for (var i = 0; i < StepsPerSeed; i++)
                    await CallAsync(Mix[_random.Next(Mix.Length)]);
            }
            catch (InvalidOperationException error)
            {
                Assert.True(_mayRefuse && error.TargetSite?.DeclaringType?.Name == "PendingJobs", $"{this} threw {error}");
            }
        }

        private async Task CallAsync(Call call)
        {
            if (!IsPossible(call))
                return;
            _calls.Add(call);
            switch (call)
            {
                case Call.Add:
                    db.Add(new Purchase { Id = (seed * 1000) + _calls.Count }); // SQLite reuses generated keys after a rollback
                    _hasChanges = true;
                    break;
                case Call.Enqueue:
                    var job = $"{Name}/{_calls.Count}";
                    db.Enqueue(shop.Mails, job);
                    (_transaction is null ? _outside : _inside).Add(job);
                    _unsaved.Add(job);
                    break;
                case Call.Save:
                    await EitherAsync(() => db.SaveChanges(), () => db.SaveChangesAsync());
                    Move(_outside, _transaction is null ? Committed : _adopted);
                    _unsaved.Clear();
                    _hasChanges = _savepointHasOutsideJobs = false;
                    break;
                case Call.Begin:
                    await EitherAsync(() => db.Database.BeginTransaction(), () => db.Database.BeginTransactionAsync());
                    _transaction = db.Database.CurrentTransaction;
                    break;
                case Call.Clear:
                    Clear();
                    break;
                case Call.Conflict:
                    await ConflictAsync();
                    break;
                case Call.RepeatedSave:
                    await CallAsync(Call.Add);
                    db.FailsNextSave = true;
                    try
                    {
                        await CallAsync(Call.Save);
                        Assert.Fail("The injected failure is missing.");
                    }
                    catch (DbUpdateException)
                    {
                        await CallAsync(Call.Save);
                    }

                    break;
                case Call.RetriedTransaction:
                    db.FailsNextSave = true;
                    await new RetryStrategy(db).ExecuteAsync(AttemptAsync);
                    break;
                default:
                    await CallTransactionAsync(call, _transaction!); // IsPossible has checked the transaction
                    break;
            }
        }

        private async Task CallTransactionAsync(Call call, IDbContextTransaction transaction)
        {
            var savepoint = call == Call.Savepoint ? _savepoints.Count : _random.Next(_savepoints.Count);
            var name = $"s{savepoint}";
            _mayRefuse |= _hasChanges && _unsaved.Count > 0 && call is Call.Savepoint or Call.Commit;
            switch (call)
            {
                case Call.Savepoint:
                    await EitherAsync(() => transaction.CreateSavepoint(name), () => transaction.CreateSavepointAsync(name));
                    _savepoints.Add(_inside.Count);
                    if (!_hasChanges)
                    {
                        _savepointHasOutsideJobs = true;
                        _unsaved.Clear();
                    }

                    return;
                case Call.RollbackToSavepoint:
                    await EitherAsync(() => transaction.RollbackToSavepoint(name), () => transaction.RollbackToSavepointAsync(name));
                    _inside.RemoveRange(Math.Min(_savepoints[savepoint], _inside.Count), Math.Max(0, _inside.Count - _savepoints[savepoint]));
                    _savepoints.RemoveRange(savepoint + 1, _savepoints.Count - savepoint - 1);
                    return;
                case Call.Commit:
                    await EitherAsync(transaction.Commit, () => transaction.CommitAsync());
                    if (!_hasChanges || _savepointHasOutsideJobs)
                        Move(_outside, _adopted);
                    Committed.AddRange([.. _adopted, .. _inside]);
                    break;
                case Call.Rollback:
                    await EitherAsync(transaction.Rollback, () => transaction.RollbackAsync());
                    break;
                default:
                    break;
            }

            await transaction.DisposeAsync();
            _mayRefuse |= call != Call.Commit && _outside.Count > 0;
            (_transaction, _savepointHasOutsideJobs) = (null, false);
            _adopted.Clear();
            _inside.Clear();
            _savepoints.Clear();
            _unsaved.Clear();
            _unsaved.AddRange(_outside);
        }

        private bool IsPossible(Call call) => call switch
        {
            Call.Begin or Call.RetriedTransaction => _transaction is null,
            Call.Savepoint or Call.Commit or Call.Rollback or Call.DisposeTransaction => _transaction is not null,
            Call.RollbackToSavepoint => _savepoints.Count > 0,
            _ => true,
        };

        // The jobs of a transaction stay in the model, so the outbox must keep them or refuse to commit.
        private void Clear()
        {
            db.ChangeTracker.Clear();
            _mayRefuse |= _inside.Exists(_unsaved.Contains);
            if (_savepointHasOutsideJobs)
                Move(_outside, _adopted);
            _outside.Clear();
            _hasChanges = false;
        }

        // The application gives up the conflicting change, so the jobs that were to be saved with that change must not run.
        private async Task ConflictAsync()
        {
            var missing = db.Update(new Purchase { Id = -1 });
            try
            {
                await EitherAsync(() => db.SaveChanges(), () => db.SaveChangesAsync());
                Assert.Fail("The row does not exist.");
            }
            catch (DbUpdateConcurrencyException)
            {
                _mayRefuse |= _unsaved.Count > 0;
                _outside.RemoveAll(_unsaved.Contains);
                _inside.RemoveAll(_unsaved.Contains);
                if (_random.Next(2) == 0)
                    await missing.ReloadAsync();
                else
                    await CallAsync(Call.Clear);
            }
        }

        private async Task AttemptAsync()
        {
            await CallAsync(Call.Begin);
            try
            {
                foreach (var call in (Call[])[Call.Add, Call.Enqueue, Call.Save, Call.Enqueue, Call.Commit])
                    await CallAsync(call);
            }
            finally
            {
                await CallAsync(Call.DisposeTransaction);
            }
        }

        private static void Move(List<string> source, List<string> target)
        {
            target.AddRange(source);
            source.Clear();
        }

        private Task EitherAsync(Action call, Func<Task> asyncCall)
        {
            if (_random.Next(2) == 0)
                return asyncCall();
            call();
            return Task.CompletedTask;
        }
    }
}
