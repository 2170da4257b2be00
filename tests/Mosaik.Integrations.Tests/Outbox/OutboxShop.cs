using System.Collections.Concurrent;
using System.Data.Common;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Hosting.Tests;
using Mosaik.Jobs;

namespace Mosaik.Integrations.Tests.Outbox;

/// <summary>An application with an outbox. It uses SQLite, or PostgreSQL when <c>eng/scenarios/kill-forwarders</c> runs the tests.</summary>
internal sealed class OutboxShop : IAsyncDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-outbox");
    private readonly ConcurrentQueue<string> _handled = [];
    private readonly CapturedLog _markers = new();
    private readonly List<IServiceScope> _scopes = [];
    private IHost _host = null!; // set by StartAsync
    private Task _worker = Task.CompletedTask;
    private int _markerCount;

    public CapturedLog Log { get; } = new();

    public Network Network => _host.Services.GetRequiredService<Network>();

    public IDbContextFactory<StoreContext> Contexts => _host.Services.GetRequiredService<IDbContextFactory<StoreContext>>();

    public WorkQueue<string> Mails { get; private set; } = null!; // set by StartAsync

    public static async Task<OutboxShop> StartAsync(
        Action<DbContextOptionsBuilder>? configure = null, bool isPooled = false, bool retries = false, bool hasFactory = false)
    {
        var shop = new OutboxShop();
        var postgres = Environment.GetEnvironmentVariable("MOSAIK_POSTGRES");
        shop._host = Hosts.Build(services =>
        {
            // The application's interceptors run after the outbox's own.
            services.AddMosaik("shop", options => Hosts.FastShutdown(options) with { Replicas = 1 }).AddOutbox<StoreContext>();
            services.AddLogging(logging => logging.AddProvider(shop.Log));
            if (hasFactory)
                _ = isPooled ? services.AddPooledDbContextFactory<StoreContext>(Configure) : services.AddDbContextFactory<StoreContext>(Configure);
            else
                _ = isPooled ? services.AddDbContextPool<StoreContext>(Configure) : services.AddDbContext<StoreContext>(Configure);
        });
        await shop.Open().Database.EnsureCreatedAsync();
        await shop._host.StartAsync();
        shop.Mails = shop.Network.Jobs.WorkQueue<string>("mails");
        shop._worker = shop.Mails.ProcessAsync(shop.HandleAsync, new() { Concurrency = 1 });
        await shop.Mails.When.Online();
        await shop.DrainAsync();
        return shop;

        void Configure(DbContextOptionsBuilder options)
        {
            configure?.Invoke(options);
            options.AddInterceptors(FaultInterceptor.Instance)
                .ConfigureWarnings(static warnings => warnings.Ignore(CoreEventId.ManyServiceProvidersCreatedWarning));
            if (options.IsConfigured)
                return;
            if (postgres is not null)
                options.UseNpgsql($"{postgres};Database={shop._folder.Name}", npgsql => _ = retries ? npgsql.ExecutionStrategy(CreateStrategy) : npgsql);
            else
                options.UseSqlite($"Data Source={shop._folder}/shop;Pooling=false", sqlite => _ = retries ? sqlite.ExecutionStrategy(CreateStrategy) : sqlite);
        }

        static IExecutionStrategy CreateStrategy(ExecutionStrategyDependencies dependencies) => new RetryStrategy(dependencies.CurrentContext.Context);
    }

    public IServiceScope CreateScope() => _host.Services.CreateScope();

    public StoreContext Open()
    {
        _scopes.Add(CreateScope());
        return _scopes[^1].ServiceProvider.GetRequiredService<StoreContext>();
    }

    /// <summary>Returns the jobs that were committed since the last call. Jobs run in order, so a marker job proves that no other job follows.</summary>
    public async Task<string[]> DrainAsync()
    {
        using (var scope = CreateScope())
        {
            var db = scope.ServiceProvider.GetRequiredService<StoreContext>();
            db.Enqueue(Mails, "marker");
            await db.SaveChangesAsync();
        }

        await _markers.UntilAsync("marker", ++_markerCount);
        string[] jobs = [.. _handled];
        _handled.Clear();
        return jobs;
    }

    public async ValueTask DisposeAsync()
    {
        _scopes.ForEach(static scope => scope.Dispose());
        await Mails.DisposeAsync();
        await _worker.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // closing the queue stops its worker
        await Hosts.StopAsync(_host);
        _markers.Dispose();
        _folder.Delete(recursive: true);
    }

    private Task HandleAsync(Job<string> job, CancellationToken stop)
    {
        if (job.Value == "marker")
            _markers.Log(LogLevel.Information, default, job.Value, null, static (text, _) => text);
        else
            _handled.Enqueue(job.Value);
        return Task.CompletedTask;
    }
}

internal sealed class Purchase
{
    public int Id { get; set; }

    public string Status { get; set; } = "new";

    public DateTime CreatedAt { get; set; } = DateTime.UnixEpoch;
}

internal sealed class StoreContext(DbContextOptions<StoreContext> options) : DbContext(options)
{
    public DbSet<Purchase> Purchases => Set<Purchase>();

    public bool FailsNextSave { get; set; }

    public bool FailsNextCommit { get; set; }

    protected override void OnModelCreating(ModelBuilder modelBuilder)
    {
        modelBuilder.AddMosaikOutbox().Entity<Purchase>().Property(static purchase => purchase.Status).IsConcurrencyToken();

        // Conventions of applications also apply to the outbox's tables.
        foreach (var entity in modelBuilder.Model.GetEntityTypes())
        {
            entity.AddProperty("Revision", typeof(int));
            entity.SetTableName($"shop_{entity.GetTableName()}");
            foreach (var property in entity.GetProperties())
                property.SetColumnName($"shop_{property.Name}");
        }

        if (Database.IsNpgsql())
            modelBuilder.UseHiLo();
    }
}

internal sealed class RetryStrategy(DbContext context) : ExecutionStrategy(context, maxRetryCount: 3, maxRetryDelay: TimeSpan.Zero)
{
    protected override bool ShouldRetryOn(Exception exception) => exception is IOException or DbException { IsTransient: true };
}

/// <summary>Injects the transient failures that a context asks for.</summary>
internal sealed class FaultInterceptor : DbCommandInterceptor, IDbTransactionInterceptor
{
    public static FaultInterceptor Instance { get; } = new();

    public override InterceptionResult<DbDataReader> ReaderExecuting(DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result)
    {
        if (eventData is not { CommandSource: CommandSource.SaveChanges, Context: StoreContext { FailsNextSave: true } db })
            return result;
        db.FailsNextSave = false;
        throw new IOException();
    }

    public override ValueTask<InterceptionResult<DbDataReader>> ReaderExecutingAsync(
        DbCommand command, CommandEventData eventData, InterceptionResult<DbDataReader> result, CancellationToken cancellationToken = default) =>
        new(ReaderExecuting(command, eventData, result));

    public InterceptionResult TransactionCommitting(DbTransaction transaction, TransactionEventData eventData, InterceptionResult result)
    {
        if (eventData.Context is not StoreContext { FailsNextCommit: true } db)
            return result;
        db.FailsNextCommit = false;
        throw new IOException();
    }

    public ValueTask<InterceptionResult> TransactionCommittingAsync(
        DbTransaction transaction, TransactionEventData eventData, InterceptionResult result, CancellationToken cancellationToken = default) =>
        new(TransactionCommitting(transaction, eventData, result));
}
