using System.Runtime.ExceptionServices;
using Microsoft.EntityFrameworkCore;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>Runs a function in a transaction. Each attempt has its own context, so no change or job of a failed attempt can reach a later one.</summary>
internal static class OutboxTransaction
{
    // A conflict can be permanent, as when a client sends an outdated row version.
    private const int MaxAttempts = 32;

    public static async Task<TResult> RunAsync<TContext, TResult>(
        IDbContextFactory<TContext> contexts, Func<TContext, Task<TResult>> transaction, CancellationToken cancellationToken)
        where TContext : DbContext
    {
        var strategyContext = await contexts.CreateDbContextAsync(cancellationToken).ConfigureAwait(false);
        await using var disposal = strategyContext.ConfigureAwait(false);
        for (var attempt = 1; ; attempt++)
        {
            try
            {
                var (result, commitError) = await strategyContext.Database.CreateExecutionStrategy()
                    .ExecuteAsync(token => AttemptAsync(contexts, transaction, token), cancellationToken).ConfigureAwait(false);
                commitError?.Throw();
                return result;
            }
            catch (DbUpdateConcurrencyException) when (attempt < MaxAttempts)
            {
                // The next attempt reads the current rows.
            }
        }
    }

    /// <summary>Hides a failed commit from the execution strategy. That commit may have succeeded, and a retry would then repeat its jobs.</summary>
    private static async Task<(TResult Result, ExceptionDispatchInfo? CommitError)> AttemptAsync<TContext, TResult>(
        IDbContextFactory<TContext> contexts, Func<TContext, Task<TResult>> function, CancellationToken cancellationToken)
        where TContext : DbContext
    {
        var db = await contexts.CreateDbContextAsync(cancellationToken).ConfigureAwait(false);
        await using var disposal = db.ConfigureAwait(false); // rolls back an open transaction
        try
        {
            // The in-memory provider has no transactions.
            var transaction = db.Database.IsRelational() ? await db.Database.BeginTransactionAsync(cancellationToken).ConfigureAwait(false) : null;
            var result = await function(db).ConfigureAwait(false);
            await db.SaveChangesAsync(cancellationToken).ConfigureAwait(false);
            try
            {
                await (transaction?.CommitAsync(cancellationToken) ?? Task.CompletedTask).ConfigureAwait(false);
                return (result, null);
            }
            catch (Exception error) when (error is not OperationCanceledException)
            {
                return (result, ExceptionDispatchInfo.Capture(error));
            }
        }
        catch
        {
            db.ChangeTracker.Clear(); // the caller receives the error, so the unsaved jobs need no warning
            throw;
        }
    }
}
