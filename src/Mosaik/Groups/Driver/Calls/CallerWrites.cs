using System.Runtime.CompilerServices;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>
/// Records whether a unit of work, such as a web request, has completed a write. Repeating that work is then unsafe, even if the call that
/// fails later has had no effect.
/// </summary>
internal static class CallerWrites
{
    private static readonly AsyncLocal<StrongBox<bool>?> Ambient = new();

    public static bool HasWritten => Ambient.Value is { Value: true };

    /// <summary>Records the writes of the calling async method from here on, unless its caller already records them.</summary>
    public static void Track() => Ambient.Value ??= new();

    public static void OnWritten() => Ambient.Value?.Value = true;

    /// <summary>Records a write, and returns its result.</summary>
    public static T OnWritten<T>(T result)
    {
        OnWritten();
        return result;
    }
}
