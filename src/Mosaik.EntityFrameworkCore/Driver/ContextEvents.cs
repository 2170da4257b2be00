using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>A service of each context that reports two moments for which EF Core has no event.</summary>
internal sealed class ContextEvents : ISaveChangesInterceptor, IResettableService, IDisposable
{
    /// <summary>Runs after <c>SaveChanges</c> has written, and before the application's interceptors, which may enqueue more jobs.</summary>
    public Action? Written { get; set; }

    /// <summary>Runs when the context is disposed or returns to its pool.</summary>
    public Action? Released { get; set; }

    public int SavedChanges(SaveChangesCompletedEventData eventData, int result)
    {
        Written?.Invoke();
        return result;
    }

    public ValueTask<int> SavedChangesAsync(SaveChangesCompletedEventData eventData, int result, CancellationToken cancellationToken = default) =>
        new(SavedChanges(eventData, result));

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
        released?.Invoke(); // throws if the context loses jobs
    }
}
