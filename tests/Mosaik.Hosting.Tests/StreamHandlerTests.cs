using System.Threading.Channels;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Mosaik.Networking;
using Mosaik.Streams;

namespace Mosaik.Hosting.Tests;

public sealed class StreamHandlerTests
{
    private readonly Channel<Call> _calls = Channel.CreateUnbounded<Call>();

    [Theory, InlineData(false), InlineData(true)]
    public async Task One_handler_gets_all_messages_unless_it_is_registered_as_scoped(bool isScoped)
    {
        using var host = Build(services => _ = isScoped ? services.AddScoped<Handler>() : services);
        await host.StartAsync();
        var producer = host.Services.GetRequiredService<Producer<Reading>>();
        await producer.WriteAsync(new Reading(1));
        await producer.WriteAsync(new Reading(2));
        Call[] calls = [await _calls.Reader.ReadAsync(), await _calls.Reader.ReadAsync()];
        Array.ForEach(calls, static call => call.Release.SetResult());
        await producer.FlushAsync();
        await host.StopAsync();

        Assert.Equal(isScoped, calls[0].Handler != calls[1].Handler);
    }

    [Fact]
    public async Task A_stopping_host_finishes_the_running_handler_and_returns_the_other_messages()
    {
        using var gateway = Hosts.Build(static services => services.AddMosaik("plant", Hosts.FastShutdown).AddProducer<Reading>("readings"));
        await gateway.StartAsync();
        using var first = Build(static _ => { }, $"Peers={Hosts.AddressOf(gateway)}");
        await first.StartAsync();
        var producer = gateway.Services.GetRequiredService<Producer<Reading>>();
        await producer.WriteAsync(new Reading(1));
        await producer.WriteAsync(new Reading(1, Number: 1));
        var running = await _calls.Reader.ReadAsync();

        var stop = first.StopAsync();
        using var second = Build(static _ => { }, $"Peers={Hosts.AddressOf(gateway)}");
        await second.StartAsync();
        Assert.False(stop.IsCompleted);
        running.Release.SetResult();
        await stop;
        var returned = await _calls.Reader.ReadAsync();
        returned.Release.SetResult();
        await producer.FlushAsync();

        Assert.Equal(1, returned.Reading.Number);
        Assert.NotSame(running.Handler, returned.Handler);
    }

    [Fact]
    public void A_later_scoped_registration_passes_the_validation_of_scopes()
    {
        var services = new ServiceCollection().AddScoped(_ => _calls);
        services.AddMosaik("plant").AddStreamHandler<Reading, Handler>("readings", static o => o with { Name = "alerts" });
        services.AddScoped<Handler>();
        var handlers = new ServiceCollection().Add(services.Where(static service => service.ServiceType == typeof(Handler) || service.ServiceType == typeof(Channel<Call>)));
        using var provider = handlers.BuildServiceProvider(new ServiceProviderOptions { ValidateOnBuild = true, ValidateScopes = true });
        using var scope = provider.CreateScope();
        Assert.NotNull(scope.ServiceProvider.GetService<Handler>());
    }

    [Fact]
    public void A_missing_name_and_a_second_handler_fail_the_registration()
    {
        var mosaik = new ServiceCollection().AddMosaik("plant").AddStreamHandler<Reading, Handler>("readings", static o => o with { Name = "alerts" });
        Assert.Equal("Name", Assert.Throws<MosaikConfigurationException>(() => mosaik.AddStreamHandler<Reading, Handler>("readings", static o => o)).Property);
        Assert.Throws<InvalidOperationException>(() => mosaik.AddStreamHandler<Reading, Handler>("readings", static o => o with { Name = "alerts" }));
    }

    private IHost Build(Action<IServiceCollection> configure, params string[] settings) => Hosts.Build(
        services =>
        {
            services.AddSingleton(_calls).Configure<HostOptions>(static options => options.ShutdownTimeout = TimeSpan.FromHours(1));
            var mosaik = services.AddMosaik("plant", Hosts.FastShutdown)
                .AddStreamHandler<Reading, Handler>("readings", static o => o with { Name = "alerts", Key = static r => r.Device, Concurrency = 2 });
            if (settings.Length == 0)
                mosaik.AddProducer<Reading>("readings");
            configure(services);
        },
        settings);

    public sealed record Reading(int Device, int Number = 0);

    private sealed record Call(Handler Handler, Reading Reading, TaskCompletionSource Release);

    private sealed class Handler(Channel<Call> calls) : IStreamHandler<Reading>
    {
        public async Task HandleAsync(StreamMessage<Reading> message, CancellationToken cancellationToken)
        {
            var call = new Call(this, message.Value, new(TaskCreationOptions.RunContinuationsAsynchronously));
            await calls.Writer.WriteAsync(call, cancellationToken);
            await call.Release.Task.WaitAsync(cancellationToken);
        }
    }
}
