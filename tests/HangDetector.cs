using System.Collections.Concurrent;
using System.Globalization;
using Xunit.v3;

[assembly: AssemblyFixture(typeof(Mosaik.Tests.HangDetector))]

namespace Mosaik.Tests;

/// <summary>Ends a test process in which no test has started or finished for <c>MOSAIK_HANG_SECONDS</c>, and names the running tests.</summary>
/// <remarks>It has a dedicated thread and is never stopped, because a hang may involve the thread pool or the shutdown of the process.</remarks>
internal sealed class HangDetector : INotifyTestLifecycle
{
    private readonly ConcurrentDictionary<IXunitTest, string> _running = new();
    private readonly object _progress = new();

    public HangDetector()
    {
        if (Environment.GetEnvironmentVariable("MOSAIK_HANG_SECONDS") is not { } seconds)
            return;
        var limit = TimeSpan.FromSeconds(int.Parse(seconds, CultureInfo.InvariantCulture));
        new Thread(() => Watch(limit)) { IsBackground = true, Name = "Hang detector" }.Start();
    }

    public void OnTestStarting(IXunitTest test)
    {
        _running[test] = test.TestDisplayName;
        OnProgress();
    }

    public void OnTestFinished(IXunitTest test)
    {
        _running.TryRemove(test, out _);
        OnProgress();
    }

    private void OnProgress()
    {
        lock (_progress)
            Monitor.Pulse(_progress);
    }

    private void Watch(TimeSpan limit)
    {
        lock (_progress)
        {
            while (Monitor.Wait(_progress, limit))
            {
                // A test has started or finished.
            }
        }

        Environment.FailFast($"\nFAIL  No test has started or finished for {limit}. Running: [{string.Join(", ", _running.Values)}]");
    }
}
