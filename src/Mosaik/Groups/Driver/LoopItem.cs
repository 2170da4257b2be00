using System.Runtime.InteropServices;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>An action that is posted to a group's loop, with an optional completion for its result.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct LoopItem(Action Body, Completion<bool>? Result)
{
    /// <summary>Runs the action. An exception stops the loop, but the completion is still set.</summary>
    public void Run()
    {
        try
        {
            Body();
        }
        finally
        {
            Abandon(); // has no effect if the action has set a result
        }
    }

    /// <summary>Reports to the waiting caller that the action did not complete.</summary>
    public void Abandon() => Result?.TrySetResult(false);
}
