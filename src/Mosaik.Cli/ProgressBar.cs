using System.Globalization;

namespace Mosaik.Cli;

/// <summary>A progress bar on stderr, which is erased when it is disposed. It is drawn only on a terminal.</summary>
/// <param name="errors">Stderr.</param>
/// <param name="total">The number of items.</param>
internal sealed class ProgressBar(TextWriter errors, int total) : IDisposable
{
    private const int Width = 25;

    private int _percent = -1;
    private int _drawnLength;

    public bool IsVisible { get; init; } = !Console.IsErrorRedirected && Environment.GetEnvironmentVariable("TERM") != "dumb";

    /// <summary>Redraws the bar if the percentage has changed.</summary>
    public void Show(int done)
    {
        var percent = (int)Math.Min(100, 100L * done / Math.Max(total, 1));
        if (!IsVisible || percent == _percent)
            return;
        var line = string.Create(CultureInfo.InvariantCulture, $"[{new string('#', Width * percent / 100),-Width}] {percent,3}%  {done} of {total}");
        (_percent, _drawnLength) = (percent, line.Length);
        errors.Write($"\r{line}");
    }

    public void Dispose()
    {
        if (_drawnLength > 0)
            errors.Write($"\r{new string(' ', _drawnLength)}\r");
    }
}
