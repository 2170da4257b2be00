namespace Mosaik.Functions;

/// <summary>Describes whether the handler of a failed call has run.</summary>
public enum CallOutcome
{
    /// <summary>The call may have run, may still be running, or may never run.</summary>
    Unknown,

    /// <summary>No handler has started the call, and no handler will start it.</summary>
    NotStarted,

    /// <summary>A handler has run the call. The handler threw an exception, or its response could not be encoded or decoded.</summary>
    Failed,
}
