using System.Data.Common;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>A service of each context that reports two moments for which EF Core has no event.</summary>
internal sealed class ContextEvents : ISaveChangesInterceptor, IDbCommandInterceptor, IResettableService, IDisposable
{
    /// <summary>Runs after <c>SaveChanges</c> has written, and before the application's interceptors, which may enqueue more jobs.</summary>
    public Action? Written { get; set; }

    /// <summary>Runs when the context is disposed or returns to its pool.</summary>
    public Action? Released { get; set; }

    /// <summary>Whether the context has saved, or has run a statement such as <c>ExecuteUpdate</c>, since it was created or has left its pool.</summary>
    public bool HasSaved { get; private set; }

    public int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        HasSaved = true;
        Written?.Invoke();
        return result;
    }

    public ValueTask<int> SavedChangesAsync(SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken = default) =>
        new(SavedChanges(eventData, result));

    public int NonQueryExecuted(DbCommand command, CommandExecutedEventData eventData, int result)
    {
        HasSaved = true;
        return result;
    }

    public ValueTask<int> NonQueryExecutedAsync(DbCommand command, CommandExecutedEventData eventData, int result, CancellationToken cancellationToken = default) =>
        new(NonQueryExecuted(command, eventData, result));

    public void ResetState() => Dispose();

    public Task ResetStateAsync(CancellationToken cancellationToken = default)
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose()
    {
        var released = Released;
        Written = Released = null;
        try
        {
            released?.Invoke(); // throws if the context loses jobs
        }
        finally
        {
            HasSaved = false;
        }
    }
}
