using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Streams;
using Mosaik.Testing;

namespace Mosaik.Hosting.Tests;

/// <summary>The scopes of a stream's handlers, and their last messages.</summary>
public sealed class StreamHandlerLifetimeTests
{
    private readonly ConcurrentQueue<(object Handler, int Number, bool HasServiceStopped)> _runs = [];

    [Theory]
    [InlineData("singleton", false), InlineData("transient", false), InlineData("plain factory", false)]
    [InlineData("scoped", true), InlineData("through a class", true), InlineData("through a factory", true), InlineData("interface", true)]
    public async Task A_handler_gets_a_scope_for_each_message_only_if_it_needs_one(string dependency, bool hasScopes)
    {
        using var host = Build(services => _ = dependency switch
        {
            "singleton" => services.AddSingleton(new Dependency()),
            "transient" => services.AddTransient<Dependency>(),
            "plain factory" => services.AddTransient(static _ => new Dependency()),
            "scoped" => services.AddScoped<Dependency>(),
            "through a class" => services.AddScoped<Context>().AddTransient<Dependency, Repository>(),
            "through a factory" => services.AddScoped<Context>().AddTransient<Dependency>(static provider => new Repository(provider.GetRequiredService<Context>())),
            _ => services.AddSingleton<Dependency>().AddScoped<IStreamHandler<int>, Handler>(),
        });
        await host.StartAsync();
        await WriteAsync(host, count: 3);
        await host.StopAsync();
        Assert.Equal((3, hasScopes ? 3 : 1), (_runs.Count, _runs.DistinctBy(static run => run.Handler).Count()));
    }

    [Fact]
    public async Task An_explicit_singleton_with_a_scoped_dependency_fails_the_start()
    {
        using var host = Build(static services => services.AddScoped<Dependency>().AddSingleton<Handler>());
        var error = await Assert.ThrowsAsync<InvalidOperationException>(() => host.StartAsync());
        Assert.Contains("scoped service Dependency", error.Message, StringComparison.Ordinal);
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_stopping_host_finishes_its_backlog_before_its_services_stop_and_their_last_writes_afterwards(bool flushes)
    {
        using var host = Build(services => services.AddSingleton<Dependency>().AddHostedService(
            provider => new LastWriter(provider.GetRequiredService<Producer<int>>(), provider.GetRequiredService<Dependency>(), flushes)));
        await host.StartAsync();
        await WriteAsync(host, count: 50);
        await host.StopAsync();
        Assert.Equal(Enumerable.Range(0, 100).Select(static number => (number, number >= 50)), _runs.Select(static run => (run.Number, run.HasServiceStopped)));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_test_cluster_waits_for_members_and_repeats_their_messages_on_request(bool repeats)
    {
        var cluster = new TestCluster { RepeatsWork = repeats };
        using var host = Build(services => cluster.AddReplica(services.AddSingleton<Dependency>()));
        await host.StartAsync();
        await WriteAsync(host, count: 20);
        await cluster.WaitUntilIdleAsync();
        Assert.Equal(repeats ? 40 : 20, _runs.Count);
        await host.StopAsync();
    }

    private static async Task WriteAsync(IHost host, int count)
    {
        for (var i = 0; i < count; i++)
            await host.Services.GetRequiredService<Producer<int>>().WriteAsync(i);
    }

    private IHost Build(Action<IServiceCollection> configure) => Hosts.Build(services =>
    {
        services.AddSingleton(_runs).Configure<HostOptions>(static options => options.ShutdownTimeout = TimeSpan.FromHours(1));
        services.AddMosaik("plant", Hosts.FastShutdown).AddProducer<int>("numbers").AddStreamHandler<int, Handler>("numbers", static o => o with { Name = "archive" });
        configure(services);
    });

    private sealed class Context;

    private class Dependency
    {
        public bool HasStopped { get; set; }
    }

    private sealed class Repository(Context context) : Dependency
    {
        public Context Context => context;
    }

    private sealed class Handler(ConcurrentQueue<(object, int, bool)> runs, Dependency dependency) : IStreamHandler<int>
    {
        public async Task HandleAsync(StreamMessage<int> message, CancellationToken cancellationToken)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(5), TimeProvider.System, cancellationToken); // the work that builds a backlog
            runs.Enqueue((this, message.Value, dependency.HasStopped));
        }
    }

    private sealed class LastWriter(Producer<int> producer, Dependency dependency, bool flushes) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public async Task StopAsync(CancellationToken cancellationToken)
        {
            dependency.HasStopped = true;
            for (var i = 50; i < 100; i++)
                await producer.WriteAsync(i, cancellationToken);
            if (flushes)
                await producer.FlushAsync(cancellationToken);
        }
    }
}
