using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Hosting.Tests;
using Mosaik.Jobs;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>An application whose convention adds a required column to all tables, which its <c>SaveChanges</c> override fills.</summary>
public sealed class OutboxAuditColumnTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-outbox");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public async Task The_forwarder_uses_the_override_if_the_database_rejects_an_empty_value()
    {
        var host = Hosts.Build(services => services
            .AddDbContext<AuditedContext>(options => options.UseSqlite($"Data Source={_folder}/shop;Pooling=false"))
            .AddMosaik("shop", static options => Hosts.FastShutdown(options) with { Replicas = 1 }).AddOutbox<AuditedContext>().AddWorkQueue<string>("mails"));
        using (var scope = host.Services.CreateScope())
        {
            var db = scope.ServiceProvider.GetRequiredService<AuditedContext>();
            await db.Database.EnsureCreatedAsync();
            await host.StartAsync();
            var mails = host.Services.GetRequiredService<WorkQueue<string>>();
            await mails.When.Online();
            db.Enqueue(mails, "mail");
            await db.SaveChangesAsync();
            await BusyMachine.UntilAsync(() => !db.Set<Dictionary<string, object>>("MosaikOutbox").Any());
            Assert.Equal("ann", (await db.Set<Dictionary<string, object>>("MosaikOutboxCursors").SingleAsync())["CreatedBy"]);
        }

        await Hosts.StopAsync(host);
    }

    internal sealed class AuditedContext(DbContextOptions<AuditedContext> options) : DbContext(options)
    {
        public override Task<int> SaveChangesAsync(CancellationToken cancellationToken = default)
        {
            foreach (var entry in ChangeTracker.Entries())
                entry.Property("CreatedBy").CurrentValue ??= "ann";
            return base.SaveChangesAsync(cancellationToken);
        }

        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            foreach (var entity in modelBuilder.AddMosaikOutbox().Model.GetEntityTypes())
            {
                entity.AddIndexerProperty("CreatedBy", typeof(string)).IsNullable = false;
                entity.AddCheckConstraint($"{entity.Name}_CreatedBy", "CreatedBy <> ''");
            }
        }
    }
}
