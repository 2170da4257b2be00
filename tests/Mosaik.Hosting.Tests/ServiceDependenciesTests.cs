using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Functions;
using Mosaik.Hosting.Driver;

namespace Mosaik.Hosting.Tests;

/// <summary>A stopping host keeps the services running to which a handler can pass work.</summary>
public sealed class ServiceDependenciesTests
{
    private interface IPublisher;

    private interface IKeyedPublisher;

    [Theory]
    [InlineData(typeof(Uses<Batcher>), true), InlineData(typeof(Uses<IEnumerable<Uses<Batcher>>>), true), InlineData(typeof(Uses<ChannelWriter<int>>), true)]
    [InlineData(typeof(Uses<IServiceScopeFactory>), true), InlineData(typeof(Uses<Caller<int, int>>), true), InlineData(typeof(Uses<IEnumerable<IHostedService>>), true)]
    [InlineData(typeof(Uses<ILogger<Batcher>>), false), InlineData(typeof(Uses<Network>), false), InlineData(typeof(Uses<Channel<string>>), false)]
    public void A_handler_reaches_a_service_through_anything_but_infrastructure(Type handler, bool canReach)
    {
        var channel = Channel.CreateUnbounded<int>();
        var services = new ServiceCollection().AddLogging().AddSingleton(channel.Reader).AddSingleton(channel.Writer).AddSingleton(Channel.CreateUnbounded<string>());
        services.AddScoped<Uses<Batcher>>().AddMosaik("shop").AddFunction(new FunctionDefinition<int, int>("add")).AddHandler<Handler>();

        Assert.Equal(canReach, new ServiceDependencies(services, [handler]).CanReach([typeof(Batcher)]));
    }

    [Theory]
    [InlineData(typeof(Uses<IPublisher>), true), InlineData(typeof(Uses<Uses<IPublisher>>), true), InlineData(typeof(Uses<IKeyedPublisher>), true)]
    [InlineData(typeof(Uses<Shop>), false), InlineData(typeof(Uses<Publisher>), false)]
    public void A_factory_of_the_application_can_reach_any_singleton(Type handler, bool canReach)
    {
        var services = new ServiceCollection().AddSingleton(Channel.CreateUnbounded<int>().Reader).AddScoped<Uses<IPublisher>>();
        services.AddScoped<IPublisher>(static _ => new Publisher()).AddKeyedScoped<IKeyedPublisher>("bus", static (_, _) => new Publisher());
        services.AddMosaik("shop").AddDatabase<Shop>("main");

        Assert.Equal(canReach, new ServiceDependencies(services, [handler]).CanReach([typeof(Batcher)]));
    }

    private sealed record Uses<T>(T Dependency);

    private sealed class Publisher : IPublisher, IKeyedPublisher;

    private sealed class Shop(DatabaseSchema schema) : Database(schema);

    private sealed record Handler(Batcher Batcher) : IFunctionHandler<int, int>
    {
        public Task<int> HandleAsync(int request, CallContext context) => Task.FromResult(request);
    }

    private sealed record Batcher(ChannelReader<int> Work, Network Node, ILogger<Batcher> Logger) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
