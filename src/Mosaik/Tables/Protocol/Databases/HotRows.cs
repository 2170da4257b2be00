using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>
/// Remembers the reads on which transactions have recently collided, and predicts whether this node's next transaction will have such a read
/// (docs/protocol/scheduling.md#turns). A range is identified by its start. A wrong answer costs time, but changes no result.
/// </summary>
internal sealed class HotRows
{
    public const int TurnsPerGeneration = 32, KeysPerGeneration = 1024, TurnsUntilPrediction = 3;

    // Turns prevent the rejections that prove a row hot. If a node forgets the row of a rare transaction, that transaction ends the prediction,
    // and most functions run twice. The rows therefore cool more slowly during a prediction, when the node has no cold calls to delay.
    public const int SlowdownOfCooling = 8;

    private HashSet<byte[]> _keys = new(EncodedKeyComparer.Instance), _olderKeys = new(EncodedKeyComparer.Instance);
    private int _generationAge, _turnsSinceColdCall;

    /// <summary>Whether all recent writes of this node have read a hot row, so that a function should not run before the node's turn.</summary>
    public bool PredictsHotRead => _turnsSinceColdCall == TurnsUntilPrediction;

    public void Add(ReadOnlySpan<byte> key)
    {
        if (_keys.GetAlternateLookup<ReadOnlySpan<byte>>().Add(key) && _keys.Count == KeysPerGeneration)
            StartGeneration();
    }

    public bool AreReadBy(Proposal proposal)
    {
        foreach (var read in proposal.Conditions)
        {
            if (_keys.Contains(read.From) || _olderKeys.Contains(read.From))
                return true;
        }

        return false;
    }

    /// <summary>Records a call that did not need a turn.</summary>
    public void OnColdCall() => _turnsSinceColdCall = 0;

    public void OnOwnTurn()
    {
        _turnsSinceColdCall = Math.Min(_turnsSinceColdCall + 1, TurnsUntilPrediction);
        _generationAge += PredictsHotRead ? 1 : SlowdownOfCooling;
        if (_generationAge >= SlowdownOfCooling * TurnsPerGeneration)
            StartGeneration();
    }

    private void StartGeneration()
    {
        (_keys, _olderKeys, _generationAge) = (_olderKeys, _keys, 0);
        _keys.Clear();
    }
}
