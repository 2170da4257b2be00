using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>A service of each context that reports when the context is disposed or returns to its pool. EF Core has no event for that.</summary>
internal sealed class ContextLifetime : IResettableService, IDisposable
{
    private Action? _onEnded;

    public static void Register(IDbContextOptionsBuilderInfrastructure options) => options.AddOrUpdateExtension(new Extension());

    /// <summary>Calls an action once. A context with <c>UseInternalServiceProvider</c> lacks this service, and never calls the action.</summary>
    public static void OnEnded(DbContext db, Action action)
    {
        if (db.GetInfrastructure().GetService<ContextLifetime>() is { } lifetime)
            lifetime._onEnded += action;
    }

    public void ResetState() => Interlocked.Exchange(ref _onEnded, null)?.Invoke();

    public Task ResetStateAsync(CancellationToken cancellationToken = default)
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose() => ResetState();

    private sealed class Extension : IDbContextOptionsExtension
    {
        public DbContextOptionsExtensionInfo Info => new ExtensionInfo(this);

        public void ApplyServices(IServiceCollection services) =>
            services.AddScoped(static _ => new ContextLifetime()).AddScoped<IResettableService>(static provider => provider.GetRequiredService<ContextLifetime>());

        public void Validate(IDbContextOptions options)
        {
            // The extension has no settings.
        }
    }

    private sealed class ExtensionInfo(Extension extension) : DbContextOptionsExtensionInfo(extension)
    {
        public override bool IsDatabaseProvider => false;

        public override string LogFragment => "MosaikOutbox ";

        public override int GetServiceProviderHashCode() => 0;

        public override bool ShouldUseSameServiceProvider(DbContextOptionsExtensionInfo other) => other is ExtensionInfo;

        public override void PopulateDebugInfo(IDictionary<string, string> debugInfo) => debugInfo["Mosaik:Outbox"] = "1";
    }
}
