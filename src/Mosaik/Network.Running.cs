using System.Runtime.InteropServices;
using Microsoft.Extensions.Logging;
using Mosaik.Networking;
using Mosaik.Waiting;

namespace Mosaik;

/// <content>Runs a console program's node until the process is asked to stop.</content>
public sealed partial class Network
{
    private static readonly PosixSignal[] StopSignals = [PosixSignal.SIGINT, PosixSignal.SIGTERM, PosixSignal.SIGHUP];

    /// <summary>
    /// Runs the node until Ctrl+C, SIGTERM or SIGHUP arrives or <paramref name="work"/> returns, and then shuts the node down gracefully.
    /// Without this method or a host, such a signal terminates the process at once, which looks like a crash to the node's peers.
    /// </summary>
    /// <param name="work">
    /// The program, or null to only keep the node running. A signal cancels the token of the function, which then has
    /// <see cref="NetworkOptions.ShutdownTimeout"/> to make its final calls before the node leaves.
    /// </param>
    /// <param name="cancellationToken">A token that stops the node as a signal does. The method then returns normally.</param>
    /// <returns>A task that completes when the node has stopped. It faults if the node has failed or <paramref name="work"/> has thrown.</returns>
    public async Task RunAsync(Func<CancellationToken, Task>? work = null, CancellationToken cancellationToken = default)
    {
        var stopRequest = new Completion(Scheduler);
        var stopped = WaitUntilStoppedAsync();
        await using var registration = cancellationToken.Register(() => stopRequest.TrySetResult()).ConfigureAwait(false);
        var handlers = Scheduler is IContinuationScheduler ? [] : Array.ConvertAll(StopSignals, signal => PosixSignalRegistration.Create(signal, OnSignal));
        try
        {
            var whenToStop = Task.WhenAny(stopRequest.WaitAsync(CancellationToken.None).AsTask(), stopped);
            await (work is null ? whenToStop : RunWorkAsync(work, whenToStop)).ConfigureAwait(false);
        }
        finally
        {
            await DisposeAsync().ConfigureAwait(false);
            Array.ForEach(handlers, static handler => handler.Dispose());
        }

        await stopped.ConfigureAwait(false);

        void OnSignal(PosixSignalContext context)
        {
            context.Cancel = true;
            stopRequest.TrySetResult();

            // After a closed console window or a system shutdown, Windows terminates the process as soon as this handler returns.
            if (OperatingSystem.IsWindows() && context.Signal != PosixSignal.SIGINT)
                NodeWork.Block(() => (Task)Task.WhenAny(stopped));
        }
    }

    private async Task RunWorkAsync(Func<CancellationToken, Task> work, Task whenToStop)
    {
        // The work gets its own task, because it may block, for example in Console.ReadLine. Unlike the node's tasks, it keeps the caller's
        // execution context.
        const TaskCreationOptions Creation = TaskCreationOptions.DenyChildAttach | TaskCreationOptions.HideScheduler;
        using var stop = new CancellationTokenSource();
        var token = stop.Token;
        var running = Task.Factory.StartNew(() => work(token), CancellationToken.None, Creation, Scheduler).Unwrap();
        await Task.WhenAny(running, whenToStop).ConfigureAwait(false);
        try
        {
            // Canceling runs the work's continuations, which may block too.
            var canceling = running.IsCompleted ? Task.CompletedTask : Task.Factory.StartNew(stop.Cancel, CancellationToken.None, Creation, Scheduler);
            await Task.WhenAll(running, canceling).WaitAsync(_options.ShutdownTimeout, TimeProvider, CancellationToken.None).ConfigureAwait(false);
        }
        catch (TimeoutException) when (!running.IsCompleted)
        {
            LogWorkAbandoned(_logger, _options.ShutdownTimeout);
        }
        catch (Exception error) when (Local.Failure is not null || (whenToStop.IsCompleted && error is OperationCanceledException or NetworkClosedException))
        {
            // The work has stopped as requested, or because the node has failed. RunAsync then throws the cause of that failure.
        }
    }

    [LoggerMessage(9460, LogLevel.Warning,
        "The function given to RunAsync did not return within {Timeout} of the stop request, so the node leaves without it. "
        + "Pass its token to all calls that wait.")]
    private static partial void LogWorkAbandoned(ILogger logger, TimeSpan timeout);
}
