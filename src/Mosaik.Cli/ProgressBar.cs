using System.Globalization;

namespace Mosaik.Cli;

/// <summary>A progress bar on stderr, which is erased when it is disposed. It is drawn only on a terminal.</summary>
/// <param name="stderr">Stderr.</param>
/// <param name="totalCount">The number of items.</param>
internal sealed class ProgressBar(TextWriter stderr, int totalCount) : IDisposable
{
    private const int Width = 25;

    private int _percent = -1;
    private int _drawnLength;

    public bool IsVisible { get; init; } = !Console.IsErrorRedirected && Environment.GetEnvironmentVariable("TERM") != "dumb";

    /// <summary>Redraws the bar if the percentage has changed.</summary>
    public void Report(int completedCount)
    {
        var percent = (int)Math.Min(100, 100L * completedCount / Math.Max(totalCount, 1));
        if (!IsVisible || percent == _percent)
            return;
        var line = string.Create(CultureInfo.InvariantCulture, $"[{new string('#', Width * percent / 100),-Width}] {percent,3}%  {completedCount} of {totalCount}");
        (_percent, _drawnLength) = (percent, line.Length);
        stderr.Write($"\r{line}");
    }

    public void Dispose()
    {
        if (_drawnLength > 0)
            stderr.Write($"\r{new string(' ', _drawnLength)}\r");
    }
}
