using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;
using Microsoft.EntityFrameworkCore.Metadata;
using Microsoft.EntityFrameworkCore.Metadata.Builders;
using Microsoft.EntityFrameworkCore.Metadata.Conventions;
using Microsoft.EntityFrameworkCore.Metadata.Conventions.Infrastructure;
using Microsoft.Extensions.DependencyInjection;

namespace Mosaik.EntityFrameworkCore.Driver;

/// <summary>Adds the outbox's services to those of EF Core. A context with <c>UseInternalServiceProvider</c> works without them.</summary>
internal sealed class OutboxOptionsExtension : IDbContextOptionsExtension
{
    public DbContextOptionsExtensionInfo Info => new ExtensionInfo(this);

    public void ApplyServices(IServiceCollection services)
    {
        services.AddSingleton<IConventionSetPlugin>(new Convention()).AddScoped(static _ => new ContextEvents()).AddScoped<IInterceptor, ContextEvents>(GetEvents);

        // A pool resets the services in order, and the unsaved jobs must be counted before the change tracker is reset.
        services.Insert(0, ServiceDescriptor.Scoped<IResettableService, ContextEvents>(GetEvents));

        static ContextEvents GetEvents(IServiceProvider provider) => provider.GetRequiredService<ContextEvents>();
    }

    public void Validate(IDbContextOptions options)
    {
        // The extension has no settings.
    }

    private sealed class Convention : IConventionSetPlugin, IModelFinalizingConvention
    {
        public ConventionSet ModifyConventions(ConventionSet conventionSet)
        {
            conventionSet.ModelFinalizingConventions.Add(this);
            return conventionSet;
        }

        public void ProcessModelFinalizing(IConventionModelBuilder modelBuilder, IConventionContext<IConventionModelBuilder> context) =>
            OutboxSchema.RenameTimeProperty((IMutableModel)modelBuilder.Metadata);
    }

    private sealed class ExtensionInfo(OutboxOptionsExtension extension) : DbContextOptionsExtensionInfo(extension)
    {
        public override bool IsDatabaseProvider => false;

        public override string LogFragment => "MosaikOutbox ";

        public override int GetServiceProviderHashCode() => 0;

        public override bool ShouldUseSameServiceProvider(DbContextOptionsExtensionInfo other) => other is ExtensionInfo;

        public override void PopulateDebugInfo(IDictionary<string, string> debugInfo) => debugInfo["Mosaik:Outbox"] = "1";
    }
}
