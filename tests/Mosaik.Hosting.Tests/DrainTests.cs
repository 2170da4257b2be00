using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Functions;
using Mosaik.Jobs;

namespace Mosaik.Hosting.Tests;

/// <summary>Running calls and jobs finish before the application's services stop.</summary>
[Slow]
public sealed class DrainTests
{
    private static readonly FunctionDefinition<string> Work = new("work");

    public static MatrixTheoryData<string, string> Cases { get; } = new(["call", "leader's call", "job"], ["before", "after", "concurrently"]);

    [Theory, MemberData(nameof(Cases))]
    public async Task A_handler_can_use_a_service_in_any_order_of_registration(string work, string order)
    {
        var service = new Service();
        using var host = Hosts.Build(
            services =>
            {
                services.AddSingleton(service).Configure<HostOptions>(
                    options => (options.ShutdownTimeout, options.ServicesStopConcurrently) = (BusyMachine.Timeout, order == "concurrently"));
                if (order == "before")
                    services.AddSingleton<IHostedService>(service);
                var mosaik = services.AddMosaik("shop", Hosts.FastShutdown).AddGroup("leaders", Hosts.FastElection);
                mosaik.AddFunction(Work, new() { Timeout = BusyMachine.Timeout }).AddHandler<Handler>(leaderOf: work == "call" ? null : "leaders");
                mosaik.AddWorkQueue<string>("jobs", static options => options with { WriteTimeout = BusyMachine.Timeout, Lease = BusyMachine.Timeout }).AddWorker<Handler>();
                if (order != "before")
                    services.AddSingleton<IHostedService>(service);
            },
            "Replicas=1",
            $"Groups:leaders:Key={Hosts.GroupKey}");
        await host.StartAsync();
        var call = work == "job"
            ? host.Services.GetRequiredService<WorkQueue<string>>().EnqueueAsync("a").AsTask()
            : (Task)host.Services.GetRequiredService<Caller<string, ValueTuple>>().CallAsync("a").AsTask();
        await service.Started.Task.WaitAsync(BusyMachine.Timeout);

        var stopping = new TaskCompletionSource();
        using var registration = host.Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(stopping.SetResult);
        var stop = host.StopAsync();
        await stopping.Task.WaitAsync(BusyMachine.Timeout);
        service.Release.SetResult();
        await Task.WhenAll(call, stop);

        Assert.True(service.WasFinishedAtStop);
    }

    [Fact]
    public async Task A_stopping_service_can_call_a_local_function_after_its_drain_has_timed_out()
    {
        var service = new Service();
        using var host = Hosts.Build(services =>
        {
            services.AddSingleton(service).Configure<HostOptions>(static options => options.ShutdownTimeout = BusyMachine.Timeout);
            services.AddMosaik("shop", Hosts.FastShutdown).AddFunction(Work).AddHandler<Handler>(new() { DrainTimeout = TimeSpan.FromMilliseconds(1) });
            services.AddHostedService<FinalCaller>();
        });
        await host.StartAsync();
        var endless = host.Services.GetRequiredService<Caller<string, ValueTuple>>().CallAsync("a").AsTask();
        await service.Started.Task.WaitAsync(BusyMachine.Timeout);

        await host.StopAsync(); // throws if the final call fails

        Assert.Equal(CallOutcome.Unknown, (await Assert.ThrowsAsync<FunctionException>(() => endless)).Outcome);
    }

    private sealed class FinalCaller(Caller<string, ValueTuple> caller) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => caller.CallAsync("final", cancellationToken).AsTask();
    }

    private sealed class Service : IHostedService
    {
        public TaskCompletionSource Started { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Release { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public bool IsFinished { get; set; }

        public bool WasFinishedAtStop { get; private set; }

        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken)
        {
            WasFinishedAtStop = IsFinished;
            return Task.CompletedTask;
        }
    }

    private sealed class Handler(Service service) : IFunctionHandler<string>, IWorker<string>
    {
        public Task HandleAsync(string request, CallContext context) => request == "final" ? Task.CompletedTask : UseServiceAsync(context.CancellationToken);

        public Task RunAsync(Job<string> job, CancellationToken cancellationToken) => UseServiceAsync(cancellationToken);

        private async Task UseServiceAsync(CancellationToken cancellationToken)
        {
            service.Started.SetResult();
            await service.Release.Task.WaitAsync(cancellationToken);
            service.IsFinished = true;
        }
    }
}
