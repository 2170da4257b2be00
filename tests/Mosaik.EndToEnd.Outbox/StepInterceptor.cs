using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Mosaik.EndToEnd.Outbox;

/// <summary>The steps of a forwarder. At <see cref="Deleted"/>, the deletion is not committed yet.</summary>
internal enum Step
{
    Read,
    Enqueued,
    Deleted,
    Committed,
}

/// <summary>Recognizes the steps of a forwarder by their SQL commands, and calls a function after each step.</summary>
internal sealed class StepInterceptor(Func<Step, Task> onStep) : DbCommandInterceptor, IDbTransactionInterceptor
{
    private Guid _deletingTransaction;

    public override async ValueTask<DbDataReader> ReaderExecutedAsync(
        DbCommand command, CommandExecutedEventData eventData, DbDataReader result, CancellationToken cancellationToken = default)
    {
        if (eventData.CommandSource == CommandSource.LinqQuery && result.FieldCount == 3 && result.GetName(2) == "Job")
            await onStep(Step.Read);
        return result;
    }

    public override async ValueTask<InterceptionResult<int>> NonQueryExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<int> result, CancellationToken cancellationToken = default)
    {
        if (command.CommandText.StartsWith("UPDATE", StringComparison.Ordinal))
            await onStep(Step.Enqueued);
        return result;
    }

    public override async ValueTask<int> NonQueryExecutedAsync(DbCommand command, CommandExecutedEventData eventData, int result, CancellationToken cancellationToken = default)
    {
        if (command.CommandText.StartsWith("DELETE", StringComparison.Ordinal) && eventData.Context?.Database.CurrentTransaction is { } transaction)
        {
            _deletingTransaction = transaction.TransactionId;
            await onStep(Step.Deleted);
        }

        return result;
    }

    public Task TransactionCommittedAsync(DbTransaction transaction, TransactionEndEventData eventData, CancellationToken cancellationToken = default) =>
        eventData.TransactionId == _deletingTransaction ? onStep(Step.Committed) : Task.CompletedTask;
}
