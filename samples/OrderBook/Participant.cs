namespace OrderBook;

/// <summary>The conductor's handle to a participant, which reports its address, its progress and its completion.</summary>
internal sealed class Participant
{
    private readonly string _name;
    private readonly TaskCompletionSource<string> _address = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _work = new(TaskCreationOptions.RunContinuationsAsynchronously);

    private Participant(string name) => _name = name;

    /// <summary>The participant's address. The task fails if the participant exits before it reports one.</summary>
    public Task<string> Address => _address.Task;

    /// <summary>Completes when the participant has done its work, and fails if it exits earlier.</summary>
    public Task Work => _work.Task;

    /// <summary>Completes when the participant exits, and fails if the participant fails.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    /// <summary>Starts a participant.</summary>
    /// <param name="name">The participant's name.</param>
    /// <param name="run">Runs the participant and forwards its output.</param>
    public static Participant Start(string name, Func<Action<string>, Task> run)
    {
        var participant = new Participant(name);
        participant.Completion = participant.FollowAsync(run);
        return participant;
    }

    private async Task FollowAsync(Func<Action<string>, Task> run)
    {
        try
        {
            await run(Hear);
            var early = new InvalidOperationException($"{_name} exited before it was done");
            _address.TrySetException(early);
            _work.TrySetException(early);
        }
        catch (Exception error)
        {
            var what = error is OperationCanceledException ? "did not finish" : error.Message;
            var failure = new InvalidOperationException($"{_name}: {what}", error);
            _address.TrySetException(failure);
            _work.TrySetException(failure);
            throw failure;
        }
    }

    private void Hear(string line)
    {
        if (_address.TrySetResult(line))
            return;
        if (line == Node.Done)
            _work.TrySetResult();
        else
            Console.WriteLine($"{_name}: {line}");
    }
}
