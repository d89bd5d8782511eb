/**
 * A weight's name as it is compared with a stored one: without the number of the layer that a
 * bidirectional layer wraps (`both/forward_lstm_LSTM2/kernel`). In a stored model, that may count
 * the layers of the whole process.
 */
export function comparableName(name: string): string {
  return name.replace(/(\/(?:forward|backward)_\w+_[A-Z][A-Za-z\d]*?)\d+\//, '$1/');
}
