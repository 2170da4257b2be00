namespace Mosaik.Relay;

/// <summary>The exception that is thrown when a relay cannot start. The message gives the cause and the fix.</summary>
public sealed class RelayServerException : Exception
{
    /// <summary>Creates the exception with a default message.</summary>
    public RelayServerException()
    {
    }

    /// <summary>Creates the exception with a message.</summary>
    public RelayServerException(string message)
        : base(message)
    {
    }

    /// <summary>Creates the exception with a message and an inner exception.</summary>
    public RelayServerException(string message, Exception? innerException)
        : base(message, innerException)
    {
    }
}
